// The OpenAPI document leaves room for the states and events of later versions. This version must
// not use that room, so tests that check what it sends take the room away again.

/** Returns a copy of the document's schemas that only allows the values and events that it names. */
export function closedSchemas<Schemas extends object>(schemas: Schemas): Schemas {
  const json = JSON.stringify(schemas).replaceAll('"x-extensible-enum":', '"enum":');
  return JSON.parse(json, (key, value) =>
    key === 'anyOf'
      ? value.filter(({ $ref }: { $ref?: string }) => !$ref?.endsWith('/UnknownEventJson'))
      : value,
  );
}
