// The building blocks of a page.
import type { ComponentChildren } from "preact";
import { useEffect, useId } from "preact/hooks";
import { toPlainText } from "../logic/text";
import type { Tone, Wording } from "../logic/words";
import { hrefOf } from "../state/router";
import { Icon, type IconName } from "./icon";
import { Link } from "./link";
import { Text } from "./text";

interface Children {
  children?: ComponentChildren;
}

interface HeaderProps extends Children {
  title: string;
  /** The list that the page's object belongs to. */
  parent?: { view: string; label: string };
  actions?: ComponentChildren;
}

export function PageHeader({ title, parent, actions, children }: HeaderProps) {
  useEffect(() => {
    document.title = `${toPlainText(title)} · Holdfast`;
  }, [title]);
  return (
    <header class="page-header">
      <div>
        {parent && (
          <Link class="parent" href={hrefOf(parent.view)}>
            <span aria-hidden="true">← </span>
            {parent.label}
          </Link>
        )}
        <h1 tabIndex={-1}>
          <Text value={title} />
        </h1>
        <p class="subtitle">{children}</p>
      </div>
      {actions}
    </header>
  );
}

interface CardProps extends Children {
  title: string;
  hint?: ComponentChildren;
  actions?: ComponentChildren;
}

export function Card({ title, hint, actions, children }: CardProps) {
  const id = useId();
  return (
    <section class="card" aria-labelledby={id}>
      <div class="card-header">
        <h2 id={id}>{title}</h2>
        <span class="hint">{hint}</span>
        {actions}
      </div>
      {children}
    </section>
  );
}

/** Tiles belong into a <dl class="tiles">. */
export function Tile(props: Children & { label: string; hint?: ComponentChildren; tone?: Tone }) {
  return (
    <div class={`tile ${props.tone ?? ""}`}>
      <dt>{props.label}</dt>
      <dd class="tile-value">{props.children}</dd>
      <dd class="tile-hint">{props.hint}</dd>
    </div>
  );
}

/** Facts belong into a <dl class="facts">. */
export function Fact(props: Children & { label: ComponentChildren }) {
  return (
    <div>
      <dt>{props.label}</dt>
      <dd>{props.children}</dd>
    </div>
  );
}

export function Badge(props: Children & { tone: Tone }) {
  return <span class={`badge ${props.tone}`}>{props.children}</span>;
}

export function WordBadge({ words }: { words: Wording }) {
  return <Badge tone={words.tone}>{words.label}</Badge>;
}

/** The second, quieter line of a table cell. */
export function Detail({ children }: Children) {
  return <span class="detail">{children}</span>;
}

export function Empty(props: Children & { icon: IconName; title: string }) {
  return (
    <div class="empty">
      <Icon name={props.icon} />
      <p class="empty-title">{props.title}</p>
      <p>{props.children}</p>
    </div>
  );
}

const NOTE_ICONS: Record<Tone, IconName> = {
  neutral: "info",
  info: "info",
  good: "check",
  warning: "alert",
  danger: "alert",
};

export function Note(props: Children & { tone: Tone }) {
  return (
    <div class={`note ${props.tone}`}>
      <Icon name={NOTE_ICONS[props.tone]} />
      <div>{props.children}</div>
    </div>
  );
}

/** A horizontal bar. It only illustrates a number that stands next to it. */
export function Bar(props: { fraction: number; tone?: Tone; color?: string }) {
  const width = `${100 * Math.min(1, Math.max(0, props.fraction || 0))}%`;
  return (
    <span class={`bar ${props.tone ?? ""}`} aria-hidden="true">
      <span style={{ width, background: props.color }} />
    </span>
  );
}
