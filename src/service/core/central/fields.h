// The fields of the messages of central pools. Archive defines how a message is stored and sent,
// and Show how it is printed (see service/core/fields.h).
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>

#include "service/core/central/messages.h"
#include "service/core/namespaces/policy.h"

namespace holdfast::core {

template <typename A>
void Archive(A& a, LimitSpec& l) {
  a(l.tokens, l.period, l.burst, l.window, l.window_offset, l.per_key, l.max_keys, l.max_debt,
    l.allow_refund, l.shadow, l.allow_when_unavailable, l.timeout);
}
template <typename S>
void Show(S& s, const LimitSpec& l) {
  constexpr std::array kWindows{"", "fixed", "month", "year"};
  s("tokens", l.tokens);
  s.IfAny("period_seconds", l.period);
  s.IfAny("burst", l.burst);
  s.IfAny("window", std::string(kWindows.at(static_cast<std::size_t>(l.window))));
  s.IfAny("window_offset", Duration(Seconds(l.window_offset)));
  s.IfAny("max_keys", l.per_key ? l.max_keys : 0);
  s("max_debt", l.max_debt.value_or(l.Capacity()));
  s.IfAny("allow_refund", l.allow_refund);
  s.IfAny("shadow", l.shadow);
  s.IfAny("allow_when_unavailable", l.allow_when_unavailable);
}

template <typename A>
void Archive(A& a, SetCentralPool& c) {
  a(c.pool, c.spec);
}
template <typename A>
void ArchiveAdded(A& a, SetCentralPool& c, std::uint32_t level) {
  if (level >= kPlansLevel) {
    a(c.store_keys);
  }
}
template <typename S>
void Show(S& s, const SetCentralPool& c) {
  Show(s, c.spec);
  if (c.store_keys.has_value()) {
    s("store_keys", *c.store_keys);
  }
}

template <typename A>
void Archive(A& a, KeyPlan& p) {
  a(p.tokens, p.period, p.burst, p.start_day);
}
template <typename A>
void Archive(A& a, PlanChange& c) {
  a(c.key, c.plan);
}
template <typename A>
void Archive(A& a, SetKeyPlans& c) {
  a(c.pool, c.changes, c.stamp);
}
template <typename A>
void ArchiveAdded(A& a, SetKeyPlans& c, std::uint32_t level) {
  if (level >= kPeriodsLevel) {
    for (PlanChange& change : c.changes) {
      a(change.keep_start_day);
    }
  }
}
// The keys are left out, because the audit log must not contain any (R7).
template <typename S>
void Show(S& s, const SetKeyPlans& c) {
  s("keys", static_cast<std::uint64_t>(c.changes.size()));
}

template <typename A>
void Archive(A& a, KeyPlansSet& o) {
  a(o.result, o.added, o.changed, o.removed, o.misfit, o.spec);
}
template <typename S>
void Show(S& s, const KeyPlansSet& o) {
  s.Word("outcome", KeyPlansSetName(o.result));
  s.IfAny("added", o.added);
  s.IfAny("changed", o.changed);
  s.IfAny("removed", o.removed);
}

template <typename A>
void Archive(A& a, DropCentralPool& c) {
  a(c.pool);
}
template <typename S>
void Show(S& /*s*/, const DropCentralPool& /*c*/) {}

template <typename A>
void Archive(A& a, TakeLine& l) {
  a(l.pool, l.key, l.cost, l.action, l.group, l.definition);
}
template <typename S>
void Show(S& s, const TakeLine& l) {
  s("pool", l.pool);
  s.IfAny("key", l.key);
  s("action", std::string(TakeActionName(l.action)));
  s("cost", l.cost);
  s.IfAny("group", l.group);
  if (l.definition.has_value()) {
    s.Inner("definition", *l.definition);
  }
  s.IfAny("is_override", l.is_override);
  s.IfAny("wait", l.wait);
  if (l.window.has_value()) {
    s("window", std::to_string(*l.window));
  }
}

template <typename A>
void Archive(A& a, TakeTokens& c) {
  a(c.lines, c.stamp);
}
template <typename A>
void ArchiveAdded(A& a, TakeTokens& c, std::uint32_t level) {
  if (level >= kPlansLevel) {
    for (TakeLine& l : c.lines) {
      a(l.is_override, l.wait, l.window);
    }
  }
}
template <typename S>
void Show(S& s, const TakeTokens& c) {
  s.List("prices", c.lines);
  s("stamp", c.stamp);
}

template <typename A>
void Archive(A& a, CentralPoolSet& o) {
  a(o.result, o.field);
}
template <typename S>
void Show(S& s, const CentralPoolSet& o) {
  s.Word("outcome", CentralPoolSetName(o.result));
  s.IfAny("field", o.field);
}

template <typename A>
void Archive(A& a, WindowSpan& w) {
  a(w.start, w.end);
}

template <typename A>
void Archive(A& a, TakeResult& r) {
  a(r.verdict, r.admitted, r.remaining, r.debt, r.capped, r.retry_after, r.reset_after, r.spec);
}
template <typename A>
void ArchiveAdded(A& a, TakeResult& r, std::uint32_t level) {
  if (level >= kPlansLevel) {
    a(r.pool_spec, r.turn_after, r.used, r.window);
  }
  if (level >= kQuotaShareLevel) {
    a(r.is_over_share);
  }
}
template <typename S>
void Show(S& s, const TakeResult& r) {
  s.Word("verdict", TakeVerdictName(r.verdict));
  s("admitted", r.admitted);
  s("remaining", r.remaining);
  s.IfAny("debt", r.debt);
  s.IfAny("capped", r.capped);
  s.IfAny("retry_after", r.retry_after);
  s("reset_after", r.reset_after);
  s.IfAny("turn_after", r.turn_after);
  s.IfAny("over_share", r.is_over_share);
}

template <typename A>
void Archive(A& a, TokensTaken& o) {
  a(o.results);
}
template <typename A>
void ArchiveAdded(A& a, TokensTaken& o, std::uint32_t level) {
  for (TakeResult& result : o.results) {
    ArchiveAdded(a, result, level);
  }
}
template <typename S>
void Show(S& s, const TokensTaken& o) {
  s.Word("outcome", o.Succeeded() ? "ADMITTED" : "REFUSED");
  s.List("results", o.results);
}

template <typename A>
void Archive(A& a, DescribeCentralPool& q) {
  a(q.name_space, q.pool, q.key, q.wall);
}
template <typename A>
void Archive(A& a, ListCentralPools& q) {
  a(q.name_space, q.prefix, q.page_size, q.after, q.wall);
}

template <typename A>
void Archive(A& a, ListKeyUsage& q) {
  a(q.name_space, q.pool, q.page_size, q.after, q.only_plans, q.wall);
}
template <typename A>
void ArchiveAdded(A& a, ListKeyUsage& q, std::uint32_t level) {
  if (level >= kPeriodsLevel) {
    a(q.for_closed_periods);
  }
}

template <typename A>
void Archive(A& a, ClosedPeriod& p) {
  a(p.span, p.limit, p.used, p.credited, p.refunded);
}

template <typename A>
void Archive(A& a, WindowUsage& u) {
  a(u.used, u.limit, u.window);
}
template <typename A>
void Archive(A& a, KeyUsage& u) {
  a(u.digest, u.key, u.plan, u.current, u.previous, u.reset_after);
}
template <typename S>
void Show(S& s, const KeyUsage& u) {
  s.IfAny("key", u.key);
  s("used", u.current.used);
  s("limit", u.current.limit);
  if (u.previous.has_value()) {
    s("previous_used", u.previous->used);
  }
}

template <typename A>
void Archive(A& a, KeyUsageView& v) {
  a(v.exists, v.keys, v.more);
}
template <typename A>
void ArchiveAdded(A& a, KeyUsageView& v, std::uint32_t level) {
  if (level >= kPeriodsLevel) {
    a(v.has_periods);
    for (KeyUsage& usage : v.keys) {
      a(usage.credited, usage.closed);
    }
  }
  if (level >= kBilledMarkLevel) {
    for (KeyUsage& usage : v.keys) {
      a(usage.maybe_billed);
    }
  }
}
template <typename S>
void Show(S& s, const KeyUsageView& v) {
  s.Word("state", v.exists ? "POOL" : "POOL_NOT_FOUND");
  s.List("keys", v.keys);
  s.IfAny("more", v.more);
}

template <typename A>
void Archive(A& a, CentralPoolView& v) {
  a(v.pool, v.exists, v.spec, v.on_demand, v.keys, v.bucket);
}
template <typename A>
void ArchiveAdded(A& a, CentralPoolView& v, std::uint32_t level) {
  if (level >= kPlansLevel) {
    a(v.usage, v.plans, v.store_keys);
    if (v.bucket.has_value()) {
      ArchiveAdded(a, *v.bucket, level);
    }
  }
  if (level >= kPeriodsLevel) {
    a(v.has_periods, v.has_lost_periods);
    if (v.usage.has_value()) {
      a(v.usage->credited, v.usage->closed);
    }
  }
  if (level >= kBilledMarkLevel && v.usage.has_value()) {
    a(v.usage->maybe_billed);
  }
}
template <typename S>
void Show(S& s, const CentralPoolView& v) {
  s("pool", v.pool);
  s.Word("state", v.exists ? "POOL" : "POOL_NOT_FOUND");
  if (v.exists) {
    Show(s, v.spec);
    s.IfAny("on_demand", v.on_demand);
    s("keys", v.keys);
    s.IfAny("plans", v.plans);
    s.IfAny("store_keys", v.store_keys);
  }
  if (v.bucket.has_value()) {
    s.Inner("bucket", *v.bucket);
  }
}

template <typename A>
void Archive(A& a, CentralPoolsView& v) {
  a(v.pools, v.more);
}
template <typename A>
void ArchiveAdded(A& a, CentralPoolsView& v, std::uint32_t level) {
  for (CentralPoolView& pool : v.pools) {
    ArchiveAdded(a, pool, level);
  }
}
template <typename S>
void Show(S& s, const CentralPoolsView& v) {
  s.List("pools", v.pools);
  s.IfAny("more", v.more);
}

}  // namespace holdfast::core
