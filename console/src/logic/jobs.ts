import type { ApiError } from "../api/error";

/** Returns the namespace whose jobs are listed if the URL names none. */
export function firstNamespace(visible: string[]): string {
  return visible.includes("default") ? "default" : (visible[0] ?? "default");
}

/** An older server has no route for the list. */
export function isListUnsupported(error: ApiError | undefined): boolean {
  return error?.reason === "NOT_FOUND" && error.field === "path";
}
