/**
 * Why something isn't allowed or didn't work, in words for the user, or null if all is well. The
 * name warns that null means success here, unlike in a plain `string | null`.
 */
export type Refusal = string | null;
