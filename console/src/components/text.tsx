import { revealHidden } from "../logic/text";

/**
 * Renders text that a client or an operator has supplied. Its direction cannot affect the text
 * around it, hidden characters appear as their codes, and a long value wraps.
 */
export function Text(props: { value: string; mono?: boolean; fallback?: string }) {
  if (props.value === "" && props.fallback !== undefined) {
    return <span class="muted">{props.fallback}</span>;
  }
  return (
    <bdi class={props.mono ? "text mono" : "text"}>
      {revealHidden(props.value).map(({ text, code }) =>
        code ? (
          <span class="hidden-character" dir="ltr" title="An invisible character">
            {text}
          </span>
        ) : (
          text
        ),
      )}
    </bdi>
  );
}

export function Owner({ name }: { name: string }) {
  return <Text value={name} fallback="(unnamed)" />;
}

/** Without identities every client is "anonymous", which is not worth a line in each row. */
export function Principal({ name }: { name: string }) {
  return name === "anonymous" ? null : <Text value={name} />;
}
