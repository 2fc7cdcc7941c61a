#include "programs/holdfast/cluster_output.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "admin/plan/status.h"
#include "common/base/time_text.h"
#include "service/cluster/health.h"

namespace holdfast::cli {
namespace {

using cluster::Machine;
using cluster::Observation;
using cluster::Report;

const char* StateOf(const Report& report) {
  switch (report.membership.phase) {
    case cluster::Phase::kFounding:
      return "founding";
    case cluster::Phase::kJoining:
      return "learner";
    case cluster::Phase::kVoter:
      return report.member.has_value() && report.member->leads ? "leader" : "voter";
    case cluster::Phase::kEmpty:
    case cluster::Phase::kNoMember:
      break;
  }
  return "waiting";
}

const char* CopyOf(const Observation& seen, const Machine& machine, const Report& report) {
  const cluster::Member* member = seen.view.has_value() ? seen.view->MemberOf(machine) : nullptr;
  if (!report.damage.empty() || (member != nullptr && seen.IsDamaged(*member))) {
    return "damaged";
  }
  if (IsBehindLog(seen, machine)) {
    return "behind";
  }
  return member != nullptr && seen.HasCopy(*member) ? "whole" : "unknown";
}

Object RowOf(const Observation& seen, const Machine& machine) {
  const Report* report = seen.ReportOf(machine.name);
  const cluster::MemberStatus member = report == nullptr
                                           ? cluster::MemberStatus()
                                           : report->member.value_or(cluster::MemberStatus());
  const Report known = report == nullptr ? Report() : *report;
  return {{"name", machine.name},
          {"address", machine.Address(cluster::Port::kClients), true},
          {"node", report == nullptr     ? "unreachable"
                   : known.node_is_ready ? "ready"
                   : known.node_runs     ? "unready"
                                         : "stopped"},
          {"member", report == nullptr ? "unreachable" : StateOf(known)},
          {"member_id", fmt::format("{:x}", known.membership.member_id), true},
          {"version", known.version},
          {"etcd", member.version},
          {"etcd_file_bytes", member.file_bytes, true},
          {"etcd_used_bytes", member.used_bytes, true},
          {"certificates_expire",
           report == nullptr ? "" : FormatRfc3339Seconds(known.certificates_expire)},
          {"copy", CopyOf(seen, machine, known)}};
}

std::vector<Object> RowsOf(const char* key, const std::vector<std::string>& texts) {
  std::vector<Object> rows;
  rows.reserve(texts.size());
  for (const std::string& text : texts) {
    rows.push_back({{key, text}});
  }
  return rows;
}

Object RegionRowOf(const admin::ClusterFacts& region, const cluster::Sites& sites) {
  std::vector<std::string> domains;
  if (region.region.ok()) {
    for (const client::DomainStatus& domain : region.region->status.domains) {
      if (domain.region == region.name) {
        domains.push_back(domain.name);
      }
    }
  }
  const auto is_here = [&](const Machine& voter) { return sites.SiteOf(voter) == region.name; };
  return {{"region", region.name},
          {"quorum", region.seen.view.has_value()},
          {"renewed", region.is_renewed()},
          {"voters", std::ranges::count_if(sites.global.machines, is_here)},
          {"domains", fmt::format("{}", fmt::join(domains, ","))}};
}

}  // namespace

bool PrintClusters(Format format, const admin::Facts& facts) {
  std::vector<Object> machines;
  std::vector<Object> regions;
  for (const admin::ClusterFacts& each : facts.clusters) {
    for (const Machine& machine : each.machines) {
      machines.push_back(RowOf(each.seen, machine));
      if (facts.has_regions()) {
        machines.back().insert(machines.back().begin(), {"cluster", each.name});
      }
    }
    if (facts.has_regions() && !each.is_global()) {
      regions.push_back(RegionRowOf(each, facts.DescribeSites()));
    }
  }
  const admin::Health health = DescribeHealth(facts);
  // With regions, the quorum is that of the global cluster.
  Object answer = {{"healthy", health.problems.empty()},
                   {"quorum", facts.clusters.front().seen.view.has_value()},
                   {"machines", std::move(machines)},
                   {"problems", RowsOf("problem", health.problems)},
                   {"warnings", RowsOf("warning", health.warnings)}};
  if (!regions.empty()) {
    answer.insert(answer.begin() + 2, {"regions", std::move(regions)});
  }
  Print(format, answer);
  return health.problems.empty();
}

}  // namespace holdfast::cli
