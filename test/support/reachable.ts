// Walks everything that an object refers to, so that tests can find leaks. Closures aren't
// followed. Only a debugger can read private fields, so we attach one to our own thread.

import { type Runtime, Session } from 'node:inspector';

/**
 * Maps every value that is reachable from `root` to a field that holds it, such as
 * `EventLog.#events`.
 */
export function reachableFrom(root: object): Map<unknown, string> {
  const session = new Session();
  session.connect();
  const fieldByValue = new Map<unknown, string>([[root, 'root']]);
  for (const [value, field] of fieldByValue) {
    if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) continue;
    const add = (child: unknown, childField: string) =>
      fieldByValue.has(child) || fieldByValue.set(child, childField);
    if (value instanceof Map || value instanceof Set || Array.isArray(value)) {
      for (const item of value) add(item, field);
      continue;
    }
    const isPlain = [Object.prototype, null].includes(Object.getPrototypeOf(value));
    const fields = [...Object.entries(value), ...(isPlain ? [] : privateFieldsOf(value, session))];
    for (const [name, child] of fields) {
      add(child, `${isPlain ? field : value.constructor.name}.${name}`);
    }
  }
  session.disconnect();
  return fieldByValue;
}

/** Returns the name and value of each of the object's `#private` fields. */
function privateFieldsOf(object: object, session: Session): [string, unknown][] {
  // On our own thread, the debugger answers before `post` returns.
  const post = <Answer>(method: string, parameters: object): Answer => {
    let answer: unknown;
    session.post(`Runtime.${method}`, parameters, (_error, result) => {
      answer = result;
    });
    return answer as Answer;
  };
  const fields: [string, unknown][] = [];
  // The debugger refers to objects by id, and can't hand us the objects themselves. So we put
  // `object` in a temporary global to learn its id, and have the debugger push the fields' values
  // into that global.
  Reflect.set(globalThis, 'inspected', { object, fields });
  const { objectId } = post<Runtime.EvaluateReturnType>('evaluate', {
    expression: 'inspected.object',
  }).result;
  const { privateProperties = [] } = post<{ privateProperties?: Runtime.PropertyDescriptor[] }>(
    'getProperties',
    { objectId, ownProperties: true },
  );
  for (const { name, value } of privateProperties) {
    if (value === undefined) continue;
    post('callFunctionOn', {
      objectId,
      functionDeclaration: '(...field) => void inspected.fields.push(field)',
      arguments: [{ value: name }, value],
    });
  }
  Reflect.deleteProperty(globalThis, 'inspected');
  return fields;
}
