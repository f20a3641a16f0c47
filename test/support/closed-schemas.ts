// The schemas in our OpenAPI document accept unknown states and events, so that later versions can
// add some. This version must only send the ones that the document lists, so tests check its output
// against *closed* schemas, which reject the others.

/** Returns a copy of `schemas` that allows only the enum values and events that it lists. */
export function closedSchemas<Schemas extends object>(schemas: Schemas): Schemas {
  const json = JSON.stringify(schemas).replaceAll('"x-extensible-enum":', '"enum":');
  return JSON.parse(json, (key, value) =>
    key === 'anyOf'
      ? value.filter(({ $ref }: { $ref?: string }) => !$ref?.endsWith('/UnknownEventJson'))
      : value,
  );
}
