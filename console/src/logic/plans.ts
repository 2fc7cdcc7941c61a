// The plans of keys: how they read, how a form becomes one, and the command that sets one.
import type { CentralSpec, KeyPlan, PoolName } from "../api/quota";
import type { Int64 } from "../api/scalars";
import * as quota from "./quota";
import { quoteForShell } from "./text";

/** Returns the limit of a key that has this plan, or none. */
export function limitOfKey(spec: CentralSpec, plan: KeyPlan | undefined): quota.Limit {
  if (plan?.tokens === undefined) {
    return quota.centralLimit(spec);
  }
  // A plan cannot change the length of a window.
  const { period_seconds } = spec.window === "TOKEN_BUCKET" ? plan : spec;
  return quota.centralLimit({ ...spec, tokens: plan.tokens, burst: plan.burst, period_seconds });
}

export function describePlan(spec: CentralSpec, plan: KeyPlan): string {
  const limit =
    plan.tokens === undefined ? "the pool's limit" : quota.describeLimit(limitOfKey(spec, plan));
  return plan.start_day === 0 ? limit : `${limit}, from day ${plan.start_day}`;
}

export function isSamePlan(a: KeyPlan | undefined, b: KeyPlan | undefined): boolean {
  const fields = ["tokens", "period_seconds", "burst", "start_day"] as const;
  return fields.every((field) => a?.[field] === b?.[field]);
}

/** The text of a plan's input fields. */
export interface PlanForm {
  tokens: string;
  periodSeconds: Int64;
  burst: string;
  startDay: string;
}

/** A key without a plan starts from the limit of its pool. */
export function formOf(spec: CentralSpec, plan: KeyPlan | undefined): PlanForm {
  const { tokens, period_seconds, burst } = plan ?? spec;
  return {
    tokens: tokens === undefined ? "" : quota.spellTokens(tokens),
    periodSeconds: period_seconds,
    burst: quota.spellTokens(burst),
    startDay: plan?.start_day ? String(plan.start_day) : "",
  };
}

/** Returns 0 for an empty field, and null for anything but a day of the month. */
export function parseStartDay(text: string): number | null {
  return /^(0?[1-9]|[12]\d|3[01])?$/.test(text.trim()) ? Number(text) : null;
}

/** Returns null if the form is not valid. */
export function parsePlan(spec: CentralSpec, form: PlanForm): KeyPlan | null {
  const start_day = parseStartDay(form.startDay);
  if (start_day === null) {
    return null;
  }
  const period_seconds = spec.window === "TOKEN_BUCKET" ? form.periodSeconds : "0";
  if (form.tokens.trim() === "" && start_day > 0) {
    return { period_seconds, burst: "0", start_day };
  }
  const limit = quota.parseLimit(quota.centralLimit(spec), form, "central");
  return limit && { tokens: limit.tokens, period_seconds, burst: limit.burst ?? "0", start_day };
}

const UNITS: Record<string, string> = { 1: "s", 60: "min", 3600: "h", 86400: "d" };

function limitOptions(spec: CentralSpec, plan: KeyPlan): string[] {
  if (plan.tokens === undefined) {
    return [];
  }
  const tokens = quota.spellTokens(plan.tokens);
  const per = (seconds: Int64) => `${tokens}/${UNITS[seconds] ?? `${seconds}s`}`;
  if (spec.window === "TOKEN_BUCKET") {
    const burst = plan.burst === "0" ? [] : ["--burst", quota.spellTokens(plan.burst)];
    return ["--rate", per(plan.period_seconds), ...burst];
  }
  const isFixed = spec.window === "FIXED";
  return ["--limit", isFixed ? per(spec.period_seconds) : `${tokens}/${quota.periodOf(spec)}`];
}

/**
 * Returns the command line that turns one plan of a key into another. There is none for a key with
 * a zero byte, which no argument can contain.
 */
export function planCommand(
  name: PoolName,
  key: string,
  spec: CentralSpec,
  { from, to }: { from?: KeyPlan; to?: KeyPlan },
): string | null {
  if (key.includes("\0")) {
    return null;
  }
  const namespace = name.namespace === "default" ? [] : ["--namespace", name.namespace];
  const command = (...options: string[]) => {
    const all = [...namespace, ...options];
    const words = key.startsWith("-") ? [...all, "--", key] : [key, ...all];
    return ["holdfast quota set", ...[name.pool, ...words].map(quoteForShell)].join(" ");
  };
  if (to === undefined) {
    return command("--remove");
  }
  // The command keeps what it does not name, and only a removal takes away a key's own limit.
  const day = to.start_day || from?.start_day ? ["--start-day", String(to.start_day)] : [];
  const set = command(...limitOptions(spec, to), ...day);
  const losesLimit = from?.tokens !== undefined && to.tokens === undefined;
  return losesLimit ? `${command("--remove")} && ${set}` : set;
}
