/** The reason for a failure, in words for the user. Note that null means success. */
export type Refusal = string | null;
