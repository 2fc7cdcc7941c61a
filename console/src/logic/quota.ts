import type { CentralSpec, LeasedPool, PoolMode, QuotaSize } from "../api/quota";
import type { Int64, Millitokens } from "../api/scalars";
import { formatExact, formatSeconds } from "./format";
import { groupBy } from "./group";
import { sum } from "./rates";

export function toTokens(amount: Millitokens | undefined): number {
  return Number(amount ?? 0) / 1000;
}

export function formatTokens(amount: Millitokens): string {
  return formatExact(toTokens(amount));
}

/** Parses a number of tokens without rounding it. Returns null for any other text. */
export function parseAmount(text: string): Millitokens | null {
  const match = /^(\d{1,15})(?:\.(\d{1,3}))?$/.exec(text.trim());
  return match && String(BigInt((match[1] ?? "") + (match[2] ?? "").padEnd(3, "0")));
}

/** The same for a number that must be positive. */
export function parseTokens(text: string): Millitokens | null {
  const amount = parseAmount(text);
  return amount === "0" ? null : amount;
}

/** The inverse of parseTokens, for the initial value of an input field. */
export function spellTokens(amount: Millitokens): string {
  const digits = amount.padStart(4, "0");
  return `${digits.slice(0, -3)}.${digits.slice(-3)}`.replace(/\.?0{0,3}$/, "");
}

const PERIODS: Record<string, string> = { 1: "second", 60: "minute", 3600: "hour", 86400: "day" };

export const USUAL_PERIODS = Object.keys(PERIODS);

export function describePeriod(seconds: Int64): string {
  return PERIODS[seconds] ?? formatSeconds(Number(seconds));
}

/** Returns what follows the word "per" in a central pool's limit. */
export function periodOf(spec: CentralSpec): string {
  if (spec.window === "CALENDAR_MONTH" || spec.window === "CALENDAR_YEAR") {
    return spec.window === "CALENDAR_MONTH" ? "month" : "year";
  }
  return describePeriod(spec.period_seconds);
}

/** A limit in the terms that both modes of pools have in common. */
export interface Limit {
  tokens: Millitokens;
  period: string;
  /** A window has no burst. */
  burst?: Millitokens;
}

export function leasedLimit(size: QuotaSize): Limit {
  return { tokens: size.rate, period: "second", burst: size.burst };
}

export function centralLimit(spec: CentralSpec): Limit {
  const burst = spec.window === "TOKEN_BUCKET" ? spec.burst : undefined;
  return { tokens: spec.tokens, period: periodOf(spec), burst };
}

/** Reads a limit with the period of `shape`. Only a central limit can be 0, and has no burst then. */
export function parseLimit(
  shape: Limit,
  text: { tokens: string; burst: string },
  mode: PoolMode,
): Limit | null {
  const tokens = mode === "central" ? parseAmount(text.tokens) : parseTokens(text.tokens);
  const burst = shape.burst && (tokens === "0" ? "0" : parseTokens(text.burst));
  return tokens === null || burst === null ? null : { period: shape.period, tokens, burst };
}

export function describeLimit({ tokens, period, burst }: Limit): string {
  const rate = `${formatTokens(tokens)} per ${period}`;
  return burst === undefined || tokens === "0" ? rate : `${rate}, burst ${formatTokens(burst)}`;
}

/** The use of a leased pool by one agent, one region or all of them, in tokens per second. */
export interface Use {
  share: number;
  demand: number;
  refused: number;
}

export interface AgentUse extends Use {
  agent: string;
  region: string;
  /** Why the agent last refused a request, or "". */
  cause: string;
}

export interface RegionUse extends Use {
  region: string;
  agents: number;
}

/** Joins leases and reports. An agent can have either without the other. */
export function usageByAgent(pool: LeasedPool): AgentUse[] {
  const leases = new Map(pool.leases.map((lease) => [lease.agent, lease]));
  const reports = new Map(pool.usage.map((report) => [report.agent, report]));
  return [...new Set([...leases.keys(), ...reports.keys()])].sort().map((agent) => {
    const [lease, report] = [leases.get(agent), reports.get(agent)];
    return {
      agent,
      region: lease?.region ?? report?.region ?? "",
      share: toTokens(lease?.lease?.size?.rate),
      demand: toTokens(report?.demand?.rate),
      refused: toTokens(report?.demand?.refused),
      cause: report?.demand?.last_refusal?.reason ?? "",
    };
  });
}

export function totalUse(uses: Use[]): Use {
  return {
    share: sum(uses.map((use) => use.share)),
    demand: sum(uses.map((use) => use.demand)),
    refused: sum(uses.map((use) => use.refused)),
  };
}

/** Lists the pool's regions, and then any former ones whose agents still have a lease. */
export function usageByRegion(pool: LeasedPool): RegionUse[] {
  const groups = groupBy(usageByAgent(pool), (use) => use.region);
  const configured = pool.spec?.regions.map((region) => region.name) ?? [];
  return [...new Set([...configured, ...groups.keys()])].map((region) => {
    const uses = groups.get(region) ?? [];
    return { region, agents: uses.length, ...totalUse(uses) };
  });
}

/** An agent reports only the cause of its last refusal, so that stands for all its refusals. */
export function refusalsByCause(pool: LeasedPool): { cause: string; amount: number }[] {
  const refusing = usageByAgent(pool).filter((use) => use.refused > 0);
  return [...groupBy(refusing, (use) => use.cause)].map(([cause, uses]) => ({
    cause,
    amount: totalUse(uses).refused,
  }));
}
