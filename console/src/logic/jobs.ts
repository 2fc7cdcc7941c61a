/** Returns the namespace whose jobs are listed if the URL names none. */
export function firstNamespace(visible: string[]): string {
  return visible.includes("default") ? "default" : (visible[0] ?? "default");
}
