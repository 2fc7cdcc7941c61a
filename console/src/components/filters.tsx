// Each filter is bound to one parameter of the URL.
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Namespace } from "../api/admin";
import { toPlainText } from "../logic/text";
import { useNamespaces } from "../state/lists";
import { hrefWith, navigate, useRoute } from "../state/router";

const TYPING_PAUSE_MS = 150;

export function Filters({ children }: { children: ComponentChildren }) {
  return (
    <div class="filters" role="search">
      {children}
    </div>
  );
}

export function TextFilter(props: { parameter: string; label: string; example: string }) {
  const value = useRoute().params[props.parameter] ?? "";
  const [draft, setDraft] = useState(value);
  const timer = useRef<number>(undefined);
  useLayoutEffect(() => setDraft(value), [value]);
  // The cleanup of useEffect waits for the next paint, so the timer could filter the next view.
  useLayoutEffect(() => () => clearTimeout(timer.current), []);
  const change = (text: string) => {
    setDraft(text);
    clearTimeout(timer.current);
    const apply = () => navigate(hrefWith({ [props.parameter]: text }), true);
    timer.current = window.setTimeout(apply, TYPING_PAUSE_MS);
  };
  return (
    <label class="field wide">
      <span>{props.label}</span>
      <input
        type="search"
        value={draft}
        placeholder={`e.g. ${props.example}`}
        autocomplete="off"
        autocapitalize="off"
        spellcheck={false}
        onInput={(event) => change(event.currentTarget.value)}
      />
    </label>
  );
}

export function ChoiceFilter(props: {
  parameter: string;
  label: string;
  options: [value: string, label: string][];
  /** The value if the URL has none. It is "" by default. */
  fallback?: string;
}) {
  const value = useRoute().params[props.parameter] ?? props.fallback ?? "";
  return (
    <label class="field">
      <span>{props.label}</span>
      <select
        value={value}
        onChange={(event) => navigate(hrefWith({ [props.parameter]: event.currentTarget.value }))}
      >
        {props.options.map(([option, label]) => (
          <option key={option} value={option}>
            {label}
          </option>
        ))}
      </select>
    </label>
  );
}

export function NamespaceChoice({ namespaces = [] }: { namespaces?: Namespace[] }) {
  // A shared link may name a namespace that the list lacks, or that has not been loaded yet.
  const selected = useRoute().params.namespace ?? "";
  const names = new Set(["", ...namespaces.map(({ name }) => name), selected]);
  return (
    <ChoiceFilter
      parameter="namespace"
      label="Namespace"
      options={[...names].map((name) => [name, toPlainText(name) || "All namespaces"])}
    />
  );
}

export function NamespaceFilter() {
  return <NamespaceChoice namespaces={useNamespaces().data} />;
}
