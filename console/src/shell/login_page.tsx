import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { type ApiError, toApiError } from "../api/error";
import { Note } from "../components/layout";
import { Text } from "../components/text";
import { toSentence } from "../logic/format";
import { logIn } from "../state/login";
import { Brand } from "./sidebar";

/** The frame of the pages that appear before the user is known. */
export function Entrance({ title, children }: { title: string; children: ComponentChildren }) {
  useEffect(() => {
    document.title = `${title} · Holdfast`;
  }, [title]);
  return (
    <main class="entrance">
      <Brand />
      <div class="card">
        <h1>{title}</h1>
        {children}
      </div>
    </main>
  );
}

function describeFailure(error: ApiError): string {
  if (error.reason === "UNAUTHENTICATED") {
    return "The server does not accept this token.";
  }
  // A node that is starting or cut off cannot tell whether a token from the log is valid.
  const advice = error.transient ? "The token could not be checked, so try again shortly. " : "";
  return advice + toSentence(error.message);
}

export function LoginPage({ expired }: { expired: boolean }) {
  const field = useRef<HTMLInputElement>(null);
  const [problem, setProblem] = useState(expired ? "Your login is no longer valid." : "");
  useEffect(() => field.current?.focus(), []);
  const submit = (event: Event) => {
    event.preventDefault();
    const token = field.current?.value.trim() ?? "";
    // The token never becomes state, and it leaves the field at once.
    field.current?.form?.reset();
    setProblem("");
    logIn(token).catch((thrown: unknown) => setProblem(describeFailure(toApiError(thrown))));
  };
  return (
    <Entrance title="Log in">
      <form onSubmit={submit}>
        <p class="muted">The console has the rights of the identity whose token you enter.</p>
        <label class="field">
          <span>Token</span>
          <input ref={field} type="password" required autocomplete="off" />
        </label>
        <div role="alert">
          {problem && (
            <Note tone="danger">
              <Text value={problem} />
            </Note>
          )}
        </div>
        <button class="button primary">Log in</button>
      </form>
    </Entrance>
  );
}
