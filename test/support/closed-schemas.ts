// The schemas in our OpenAPI document accept unknown states and events, so that later versions can
// add some. But this version must only send the listed ones. Tests therefore check its output
// against *closed* schemas, which reject anything unknown.

/** Returns a copy of `schemas` that rejects unknown enum values and events. */
export function closedSchemas<Schemas extends object>(schemas: Schemas): Schemas {
  const json = JSON.stringify(schemas).replaceAll('"x-extensible-enum":', '"enum":');
  return JSON.parse(json, (key, value) =>
    key === 'anyOf'
      ? value.filter(({ $ref }: { $ref?: string }) => !$ref?.endsWith('/UnknownEventJson'))
      : value,
  );
}
