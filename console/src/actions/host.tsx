// A dialog lives outside of the views, because a refresh may remove the button that opened it.
import type { ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";
import { Note } from "../components/layout";
import { useRoute } from "../state/router";
import { Store, useStore } from "../state/store";

const NOTICE_MS = 8_000;

const dialog = new Store<ComponentChildren>(null);
const notice = new Store<ComponentChildren>(null);

/** Removes the dialog, and shows the result of its action if there is one. */
export function dismissDialog(result: ComponentChildren = null): void {
  dialog.set(null);
  notice.set(result);
}

export function ActionButton(props: {
  /** The dialog keeps the properties that it had at the click. */
  dialog: ComponentChildren;
  danger?: boolean;
  label?: string;
  children: ComponentChildren;
}) {
  return (
    <button
      type="button"
      class={props.danger ? "button danger" : "button"}
      aria-haspopup="dialog"
      aria-label={props.label}
      onClick={() => dialog.set(props.dialog)}
    >
      {props.children}
    </button>
  );
}

export function ActionHost() {
  const result = useStore(notice);
  const route = useRoute();
  // A dialog belongs to one page and one login.
  useEffect(() => () => dismissDialog(), [route]);
  useEffect(() => {
    const timer = setTimeout(() => notice.set(null), NOTICE_MS);
    return () => clearTimeout(timer);
  }, [result]);
  return (
    <>
      {useStore(dialog)}
      <div class="notice" role="status">
        {result && <Note tone="good">{result}</Note>}
      </div>
    </>
  );
}
