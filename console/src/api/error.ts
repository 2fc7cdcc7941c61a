/** The reason of an error for which no response came from Holdfast. */
export const UNREACHABLE = "UNREACHABLE";

/** A failed request. `reason` is the stable code of the server's error body, or UNREACHABLE. */
export class ApiError extends Error {
  constructor(
    readonly reason: string,
    message: string,
    /** The input that the error is about, if the server names one. */
    readonly field = "",
  ) {
    super(message);
  }

  /** Whether the same request may soon succeed, as after a restart or a failover. */
  get transient(): boolean {
    return [UNREACHABLE, "UNAVAILABLE", "OVERLOADED", "UNKNOWN_OUTCOME", "INTERNAL"].includes(
      this.reason,
    );
  }
}

export function toApiError(error: unknown): ApiError {
  return error instanceof ApiError ? error : new ApiError("INTERNAL", String(error));
}
