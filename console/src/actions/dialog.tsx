// The frame of every action: a preview, a required reason, and a confirmation.
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Api } from "../api/client";
import { ApiError, toApiError, UNREACHABLE } from "../api/error";
import { Note } from "../components/layout";
import { Text } from "../components/text";
import { toSentence } from "../logic/format";
import { utf8Length } from "../logic/text";
import { useService } from "../state/service";
import { dismissDialog } from "./host";
import type { Preview } from "./preview";

const REASON_BYTES_MAX = 256;

export interface Attempt<Data> {
  /** Its signal is aborted when the dialog closes. */
  api: Api;
  /** The preview that the user has confirmed. */
  previewed: Data;
  reason: string;
  showProgress: (message: string) => void;
}

interface DialogProps<Data> {
  title: ComponentChildren;
  confirmLabel: string;
  danger?: boolean;
  preview: Preview<Data>;
  describe: (data: Data) => ComponentChildren;
  /** Whether the previewed action can be carried out. */
  possible: (data: Data) => boolean;
  /** Carries out the action and returns what it has done. */
  run: (attempt: Attempt<Data>) => Promise<ComponentChildren>;
  /** The action's options. */
  children?: ComponentChildren;
}

/** The error of an action that was not carried out, for a reason that the user can act on. */
export function refusal(message: string): ApiError {
  return new ApiError("REFUSED", message);
}

function explain(error: ApiError): string {
  const unknown = error.reason === UNREACHABLE || error.reason === "UNKNOWN_OUTCOME";
  const advice = " The action may have taken effect, so check before you repeat it.";
  return toSentence(error.message) + (unknown ? advice : "");
}

function useModal() {
  const element = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => element.current?.showModal(), []);
  const close = (result?: ComponentChildren) => {
    // Closing the element returns the focus to the button, if that still exists.
    element.current?.close();
    dismissDialog(result);
  };
  return { element, close };
}

function useSubmission<Data>(props: DialogProps<Data>, done: (result: ComponentChildren) => void) {
  const [state, setState] = useState<{ progress?: string; problem?: string }>({});
  const [controller] = useState(() => new AbortController());
  const running = useRef(false);
  // The cleanup of useEffect waits for the next paint, so a closed dialog could send more requests.
  useLayoutEffect(() => () => controller.abort(), [controller]);
  const submit = async (previewed: Data, reason: string) => {
    if (running.current) {
      return;
    }
    if (reason === "" || utf8Length(reason) > REASON_BYTES_MAX) {
      setState({ problem: `Give a reason of at most ${REASON_BYTES_MAX} bytes.` });
      return;
    }
    running.current = true;
    const showProgress = (progress: string) => setState({ progress });
    showProgress("Working…");
    try {
      done(await props.run({ api: new Api(controller.signal), previewed, reason, showProgress }));
    } catch (error) {
      setState({ problem: explain(toApiError(error)) });
    }
    running.current = false;
  };
  return { ...state, submit };
}

function PreviewPanel<Data>({ preview, describe }: DialogProps<Data>) {
  return (
    <div class="preview" aria-live="polite">
      <h3>What this will do</h3>
      {preview.data !== undefined && describe(preview.data)}
      {preview.data === undefined && !preview.error && <p class="muted">Checking…</p>}
      {preview.error && (
        <p>
          <Text value={toSentence(preview.error.message)} />{" "}
          <button type="button" class="button" onClick={preview.reload}>
            Check again
          </button>
        </p>
      )}
    </div>
  );
}

export function ActionDialog<Data>(props: DialogProps<Data>) {
  const { element, close } = useModal();
  const { progress, problem, submit } = useSubmission(props, close);
  const [reason, setReason] = useState("");
  const audited = useService().identity.audit_log;
  const previewed = props.preview.data;
  const ready = previewed !== undefined && props.possible(previewed) && progress === undefined;
  const confirm = (event: Event) => {
    event.preventDefault();
    if (ready) {
      void submit(previewed, reason.trim());
    }
  };
  return (
    <dialog ref={element} aria-labelledby="dialog-title" onCancel={() => close()}>
      <form onSubmit={confirm} noValidate>
        <h2 id="dialog-title">{props.title}</h2>
        {props.children}
        <PreviewPanel {...props} />
        <label class="field">
          <span>Reason</span>
          <input
            required
            autofocus
            autocomplete="off"
            placeholder={audited ? "It is written to the audit log" : "Why this is necessary"}
            value={reason}
            onInput={(event) => setReason(event.currentTarget.value)}
          />
        </label>
        <div role="alert">
          {(problem ?? progress) && (
            <Note tone={problem ? "danger" : "info"}>
              <Text value={problem ?? progress ?? ""} />
            </Note>
          )}
        </div>
        <div class="dialog-buttons">
          <button type="button" class="button" onClick={() => close()}>
            {progress ? "Close" : "Cancel"}
          </button>
          <button
            class={props.danger ? "button primary danger" : "button primary"}
            aria-disabled={!ready}
          >
            {props.confirmLabel}
          </button>
        </div>
      </form>
    </dialog>
  );
}
