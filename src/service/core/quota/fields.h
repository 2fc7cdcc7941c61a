// The fields of the quota messages. Archive defines how a message is stored and sent, and Show how
// `holdfast journal` prints it (see service/core/fields.h).
#pragma once

#include "service/core/quota/messages.h"

namespace holdfast::core {

template <typename A>
void Archive(A& a, PoolRegion& r) {
  a(r.name, r.weight, r.floor.rate, r.floor.burst);
}
template <typename S>
void Show(S& s, const PoolRegion& r) {
  s("region", r.name);
  s("weight", r.weight);
  s.IfAny("floor_rate", r.floor.rate);
  s.IfAny("floor_burst", r.floor.burst);
}

template <typename A>
void Archive(A& a, PoolSpec& p) {
  a(p.limit.rate, p.limit.burst, p.regions, p.lease, p.reserve, p.funded, p.shadow);
}
template <typename S>
void Show(S& s, const PoolSpec& p) {
  s("rate", p.limit.rate);
  s("burst", p.limit.burst);
  s("lease", p.lease);
  s.IfAny("reserve", p.reserve);
  s.IfAny("unfunded", !p.funded);
  s.IfAny("shadow", p.shadow);
  s.List("regions", p.regions);
}

template <typename A>
void Archive(A& a, QuotaLease& l) {
  a(l.size.rate, l.size.burst, l.reserve, l.shadow);
}
template <typename S>
void Show(S& s, const QuotaLease& l) {
  s("rate", l.size.rate);
  s("burst", l.size.burst);
  s.IfAny("reserve", l.reserve);
  s.IfAny("shadow", l.shadow);
}

template <typename A>
void Archive(A& a, QuotaOffer& o) {
  a(o.pool, o.epoch, o.lease, o.credit, o.pool_burst);
}
template <typename S>
void Show(S& s, const QuotaOffer& o) {
  s("pool", o.pool);
  s("epoch", o.epoch);
  Show(s, o.lease);
  s.IfAny("credit", o.credit);
  s("pool_burst", o.pool_burst);
}

template <typename A>
void Archive(A& a, SetPool& c) {
  a(c.pool, c.spec);
}
template <typename S>
void Show(S& s, const SetPool& c) {
  Show(s, c.spec);
}

template <typename A>
void Archive(A& a, DropPool& c) {
  a(c.pool);
}
template <typename S>
void Show(S& /*s*/, const DropPool& /*c*/) {}

template <typename A>
void Archive(A& a, QuotaTarget& w) {
  a(w.agent, w.size.rate, w.size.burst, w.reserve);
}
template <typename S>
void Show(S& s, const QuotaTarget& w) {
  s("agent", w.agent);
  s("rate", w.size.rate);
  s("burst", w.size.burst);
  s.IfAny("reserve", w.reserve);
}
template <typename A>
void Archive(A& a, OfferQuota& c) {
  a(c.pool, c.targets);
}
template <typename S>
void Show(S& s, const OfferQuota& c) {
  s.List("wishes", c.targets);
}

template <typename A>
void Archive(A& a, QuotaReceipt& r) {
  a(r.pool, r.epoch, r.cut);
}
template <typename S>
void Show(S& s, const QuotaReceipt& r) {
  s("pool", r.pool);
  s("epoch", r.epoch);
  s.IfAny("cut", r.cut);
}
template <typename A>
void Archive(A& a, RenewQuota& c) {
  a(c.agent, c.region, c.start, c.first, c.receipts);
}
template <typename S>
void Show(S& s, const RenewQuota& c) {
  s("agent", c.agent);
  s("region", c.region);
  s("start", c.start);
  s.IfAny("first", c.first);
  s.List("receipts", c.receipts);
}

template <typename A>
void Archive(A& a, QuotaBalance& b) {
  a(b.pool, b.tokens);
}
template <typename S>
void Show(S& s, const QuotaBalance& b) {
  s("pool", b.pool);
  s("tokens", b.tokens);
}
template <typename A>
void Archive(A& a, LeaveQuota& c) {
  a(c.agent, c.start, c.balances);
}
template <typename S>
void Show(S& s, const LeaveQuota& c) {
  s("agent", c.agent);
  s("start", c.start);
  s.List("balances", c.balances);
}

template <typename A>
void Archive(A& a, PoolSet& o) {
  a(o.accepted, o.limit, o.in_force.rate, o.in_force.burst);
}
template <typename S>
void Show(S& s, const PoolSet& o) {
  s.Word("outcome", o.accepted ? "SET" : "POOL_LIMIT");
  s.IfAny("limit", o.limit);
  s("rate_in_force", o.in_force.rate);
  s("burst_in_force", o.in_force.burst);
}

template <typename A>
void Archive(A& a, PoolDropped& o) {
  a(o.existed);
}
template <typename S>
void Show(S& s, const PoolDropped& o) {
  s.Word("outcome", o.existed ? "DROPPED" : "POOL_NOT_FOUND");
}

template <typename A>
void Archive(A& a, QuotaOffered::Offer& o) {
  a(o.agent, o.offer);
}
template <typename S>
void Show(S& s, const QuotaOffered::Offer& o) {
  s("agent", o.agent);
  Show(s, o.offer);
}
template <typename A>
void Archive(A& a, QuotaOffered& o) {
  a(o.offers);
}
template <typename S>
void Show(S& s, const QuotaOffered& o) {
  s.Word("outcome", "OFFERED");
  s.List("offers", o.offers);
}

template <typename A>
void Archive(A& a, UnavailablePool& p) {
  a(p.pool, p.exists);
}
template <typename A>
void Archive(A& a, QuotaRenewed& o) {
  a(o.length, o.offers);
  // Earlier releases reject a longer outcome, and never send a report.
  if (A::kReading || !o.unavailable.empty()) {
    a.Later(o.unavailable);
  }
}
template <typename S>
void Show(S& s, const QuotaRenewed& o) {
  s.Word("outcome", "RENEWED");
  s("length", o.length);
  s.List("offers", o.offers);
}

template <typename A>
void Archive(A& a, QuotaRefused& o) {
  a(o.reason);
}
template <typename S>
void Show(S& s, const QuotaRefused& o) {
  s.Word("outcome", QuotaRefusalName(o.reason));
}

template <typename A>
void Archive(A& a, DescribePool& q) {
  a(q.name_space, q.pool);
}
template <typename A>
void Archive(A& a, ListPools& q) {
  a(q.name_space, q.prefix, q.page_size, q.after);
}

template <typename A>
void Archive(A& a, PoolLeaseView& v) {
  a(v.agent, v.region, v.epoch, v.lease, v.offered, v.acknowledged, v.left);
}
template <typename S>
void Show(S& s, const PoolLeaseView& v) {
  s("agent", v.agent);
  s("region", v.region);
  s("epoch", v.epoch);
  Show(s, v.lease);
  if (!v.acknowledged) {
    s.Inner("offered", v.offered);
  }
  s("left", v.left);
}

template <typename A>
void Archive(A& a, PoolView& v) {
  a(v.pool, v.exists, v.spec, v.in_force.rate, v.in_force.burst, v.free.rate, v.free.burst, v.pot,
    v.leases);
}
template <typename S>
void Show(S& s, const PoolView& v) {
  s("pool", v.pool);
  s.Word("state", v.exists ? "POOL" : "POOL_NOT_FOUND");
  if (v.exists) {
    s("rate", v.spec.limit.rate);
    s("burst", v.spec.limit.burst);
    s("rate_in_force", v.in_force.rate);
    s("burst_in_force", v.in_force.burst);
    s("rate_free", v.free.rate);
    s("burst_free", v.free.burst);
    s("pot", v.pot);
    s.List("leases", v.leases);
  }
}

template <typename A>
void Archive(A& a, PoolsView& v) {
  a(v.pools, v.more, v.last);
}
template <typename S>
void Show(S& s, const PoolsView& v) {
  s.List("pools", v.pools);
  if (v.more) {
    s("next", v.last);
  }
}

template <typename A>
void Archive(A& a, ReadPoolUsage& q) {
  a(q.name_space, q.describe, q.list);
}
template <typename A>
void Archive(A& a, PoolUsageView& v) {
  a(v.name_space, v.page, v.encoded_usage);
}
template <typename S>
void Show(S& s, const PoolUsageView& v) {
  Show(s, v.page);
}

}  // namespace holdfast::core
