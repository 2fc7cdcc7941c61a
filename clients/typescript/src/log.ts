// The library's only output, which consists of process warnings.
const WARNING_TYPE = "HoldfastWarning";

export function warn(code: string, message: string): void {
  process.emitWarning(message, { type: WARNING_TYPE, code });
}

// They share one listener, since Node warns about more than ten.
const exitWarnings = new Set<Error>();

function emitExitWarnings(): void {
  // `emitWarning` would wait for the next tick, which never comes.
  for (const warning of exitWarnings) process.emit("warning", warning);
}

/** Warns if the process exits before the returned function has been called. */
export function warnAtExit(code: string, message: string): () => void {
  const warning = Object.assign(new Error(message), { name: WARNING_TYPE, code });
  if (exitWarnings.add(warning).size === 1) process.on("exit", emitExitWarnings);
  return () => {
    exitWarnings.delete(warning);
    if (exitWarnings.size === 0) process.off("exit", emitExitWarnings);
  };
}
