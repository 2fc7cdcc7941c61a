import type { AnchorHTMLAttributes } from "preact";
import type { LockName } from "../api/locks";
import { hrefOf, navigate } from "../state/router";
import { Text } from "./text";

/** A link within the console. A click with a modifier key still opens a new tab. */
export function Link(props: AnchorHTMLAttributes & { href: string }) {
  const follow = (event: MouseEvent) => {
    if (!(event.ctrlKey || event.metaKey || event.shiftKey || event.altKey)) {
      event.preventDefault();
      navigate(props.href);
    }
  };
  return <a {...props} onClick={follow} />;
}

export function LockLink({ lock }: { lock: LockName }) {
  return (
    <Link class="name" href={hrefOf("lock", { namespace: lock.namespace, name: lock.resource })}>
      <Text value={lock.name} />
    </Link>
  );
}

/** The session's number is optional. It saves the server a slow search for the fingerprint. */
export function SessionLink(props: { fingerprint: string; number?: string }) {
  return (
    <Link
      class="name mono"
      href={hrefOf("session", { fp: props.fingerprint, number: props.number })}
    >
      {props.fingerprint}
    </Link>
  );
}

export function AgentLink({ owner }: { owner: string }) {
  return (
    <Link class="name" href={hrefOf("agent", { owner })}>
      <Text value={owner} />
    </Link>
  );
}
