// Lists the fields of the messages in messages.h. Archive defines how a message is stored and sent,
// so fields may only be added at its end. Show defines how it is displayed (see core/fields.h).
#pragma once

#include "service/core/domains/messages.h"
#include "service/core/recovery/fields.h"
#include "service/core/runs/fields.h"

namespace holdfast::core {

template <typename S>
void Show(S& s, const Region& r) {
  s("name", r.name);
  s("ceiling", r.ceiling);
}
template <typename S>
void Show(S& s, const Domain& d) {
  s("name", d.name);
  s("epoch", d.epoch);
  s("region", d.owner);
  s("floor", d.floor);
  s.IfAny("released", d.released);
  s.IfAny("frozen", d.frozen);
}

template <typename A>
void Archive(A& a, LearnTopology& c) {
  a(c.region, c.topology);
}
template <typename S>
void Show(S& s, const LearnTopology& c) {
  s("region", c.region);
  s("era", c.topology.era);
  s.List("regions", c.topology.regions);
  s.List("domains", c.topology.domains);
}

template <typename A>
void Archive(A& a, DomainEpoch& d) {
  a(d.name, d.epoch);
}
template <typename S>
void Show(S& s, const DomainEpoch& d) {
  s("domain", d.name);
  s("epoch", d.epoch);
}

template <typename A>
void Archive(A& a, NoPromote& c) {
  a(c.region, c.tier_id, c.validity, c.domains);
}
template <typename S>
void Show(S& s, const NoPromote& c) {
  s.IfAny("owner", c.region);
  s.List("domains", c.domains);
}

template <typename A>
void Archive(A& a, DrainDomain& c) {
  a(c.domain, c.successor);
}
template <typename S>
void Show(S& s, const DrainDomain& c) {
  Show(s, c.domain);
  s.IfAny("successor", c.successor);
}

template <typename A>
void Archive(A& a, ReleaseDomain& c) {
  a(c.domain);
}
template <typename S>
void Show(S& s, const ReleaseDomain& c) {
  Show(s, c.domain);
}

template <typename A>
void Archive(A& a, ImportRuns& c) {
  a(c.tier_id, c.domain, c.version, c.after, c.runs);
}
template <typename S>
void Show(S& s, const ImportRuns& c) {
  Show(s, c.domain);
  s("runs", static_cast<std::uint64_t>(c.runs.size()));
}

template <typename A>
void Archive(A& a, RaiseTokens& c) {
  a(c.floor, c.block);
}
template <typename S>
void Show(S& s, const RaiseTokens& c) {
  s("floor", c.floor);
  s.IfAny("block", std::max(c.block.locks, c.block.quota));
}

template <typename A>
void Archive(A& a, NoteLapse& c) {
  a(c.domains);
}
template <typename S>
void Show(S& s, const NoteLapse& c) {
  std::string all;
  for (const std::string& domain : c.domains) {
    all += (all.empty() ? "" : ",") + domain;
  }
  s.IfAny("reason", all);
}

template <typename A>
void Archive(A& a, SetAlias& c) {
  a(c.name, c.target, c.floor);
}
template <typename S>
void Show(S& s, const SetAlias& c) {
  s.IfAny("reason", c.name + (c.target.empty() ? " is no alias" : " is " + c.target));
}

template <typename A>
void Archive(A& a, SteerRegions& c) {
  a(c.verb, c.domain, c.region, c.force, c.without, c.floor);
}
template <typename S>
void Show(S& s, const SteerRegions& c) {
  std::string words = SteerVerbName(c.verb);
  for (const std::string& word : {c.domain, c.region, std::string(c.force ? "forced" : "")}) {
    words += word.empty() ? "" : " " + word;
  }
  for (const std::string& region : c.without) {
    words += " without " + region;
  }
  s.IfAny("reason", words);
}

template <typename A>
void Archive(A& a, Promised& o) {
  a(o.region, o.domains);
}
template <typename S>
void Show(S& s, const Promised& o) {
  s.Word("outcome", o.Succeeded() ? "PROMISED" : "REFUSED");
  s.List("domains", o.domains);
}

template <typename A>
void Archive(A& a, RunsImported& o) {
  a(o.refusal, o.through);
}
template <typename S>
void Show(S& s, const RunsImported& o) {
  s.Word("outcome", o.Succeeded() ? "IMPORTED" : "REFUSED");
  s.IfAny("message", o.refusal);
}

template <typename A>
void Archive(A& a, Steered& o) {
  a(o.result, o.message);
}
template <typename S>
void Show(S& s, const Steered& o) {
  s.Word("outcome", SteerResultName(o.result));
  s.IfAny("message", o.message);
}

template <typename A>
void Archive(A& a, DescribeRegions& q) {
  a(q.brief);
  if (A::kReading || q.detailed) {
    a.Later(q.detailed);
  }
}

template <typename A>
void Archive(A& a, ActiveDomainView& v) {
  a(v.name, v.epoch, v.successor, v.quiet_for, v.blocked_for, v.valid_for, v.by_promises);
}
template <typename A>
void Archive(A& a, AliasView& v) {
  a(v.name, v.target);
}
template <typename A>
void Archive(A& a, PeerRegionView& v) {
  a(v.name, v.reachable, v.round_trip, v.renewed_ago);
}
template <typename A>
void Archive(A& a, ControllerView& v) {
  a(v.log_id, v.leader_epoch, v.boot_time, v.era, v.revision, v.renewed, v.peers, v.alarms);
}
template <typename A>
void Archive(A& a, AlarmView& v) {
  a(v.code, v.subject, v.message, v.since);
}
template <typename A>
void Archive(A& a, VoterView& v) {
  a(v.endpoint, v.reachable, v.leads, v.version, v.problem);
}
template <typename A>
void Archive(A& a, RegionsDetails& v) {
  a(v.alarms, v.moves, v.voters);
}
// Only a view that has details, or a field after them, has that field.
template <typename A>
void Archive(A& a, RegionsView& v) {
  a(v.region, v.topology, v.active_domains, v.aliases, v.controller);
  if (A::kReading || v.details.has_value() || v.room_for_runs.has_value()) {
    a.Later(v.details);
  }
}
template <typename A>
void ArchiveAdded(A& a, RegionsView& v, std::uint32_t level) {
  if (level >= kRunCopiesLevel) {
    a(v.room_for_runs);
  }
}
template <typename S>
void Show(S& s, const RegionsView& v) {
  s("region", v.region);
  s.List("regions", v.topology.regions);
  s.List("domains", v.topology.domains);
}

template <typename A>
void Archive(A& a, PlanMove& q) {
  a(q.domain, q.region);
}
template <typename A>
void Archive(A& a, NamespaceUsageView& v) {
  a(v.name, v.holds, v.waiters, v.sessions, v.drains);
}
template <typename S>
void Show(S& s, const NamespaceUsageView& v) {
  s("namespace", v.name);
  s("holds", v.holds);
}
template <typename A>
void Archive(A& a, MovePlanView& v) {
  a(v.from, v.to, v.refusal, v.namespaces);
}
template <typename A>
void ArchiveAdded(A& a, MovePlanView& v, std::uint32_t level) {
  if (level >= kRunCopiesLevel) {
    for (NamespaceUsageView& usage : v.namespaces) {
      a(usage.runs);
    }
  }
}
template <typename S>
void Show(S& s, const MovePlanView& v) {
  s.IfAny("refusal", v.refusal);
  s.List("namespaces", v.namespaces);
}

}  // namespace holdfast::core
