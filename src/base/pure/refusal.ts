// A plain `string | null` is a value that may be missing, so null is the bad case. A function that
// returns a complaint means the opposite, and says so with this type.

/** Why something isn't allowed or didn't work, in words for the user. Null if all is well. */
export type Refusal = string | null;
