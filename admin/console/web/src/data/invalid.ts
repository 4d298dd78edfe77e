/** What is wrong with one value. field is its name in the API, such as "canary.trees", or the label of its input. */
export interface FieldError {
  field: string;
  message: string;
}

/** An error that may be about some of the values that a user has typed. */
export class Invalid extends Error {
  constructor(
    message: string,
    readonly fields: FieldError[],
  ) {
    super(message);
  }
}

/** Returns the error for the input with this label. */
export function invalidField(label: string, message: string): Invalid {
  return new Invalid(`${label}: ${message}.`, [{ field: label, message }]);
}
