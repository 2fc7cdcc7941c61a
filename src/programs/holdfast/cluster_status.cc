#include "programs/holdfast/cluster_status.h"

#include <algorithm>
#include <future>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/base/time_text.h"

namespace holdfast::cli {
namespace {

using cluster::Machine;
using cluster::Machines;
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

// What one cluster has said. Its API is asked only if one of its nodes is ready.
struct Findings {
  ClusterStatus status;
  std::optional<Result<client::DetailedRegionsStatus>> region;
  std::optional<Result<IdentityList>> identities;
};

Findings InspectCluster(ClusterAccess& access, client::Client& client) {
  const Observation& seen = access.Survey();
  Findings found{DescribeCluster(seen, access.machines()), {}, {}};
  if (std::ranges::any_of(seen.contacts, [](const cluster::Contact& contact) {
        return contact.report.has_value() && contact.report->node_is_ready;
      })) {
    found.identities = ListAllIdentities(client);
    if (!access.folder().is_global()) {
      found.region = client.DescribeRegionsInDetail();
    }
  }
  return found;
}

// Adds the row of a region, and the problems that its leader knows.
void AddRegion(const std::string& name, const cluster::Sites& sites, Findings& found,
               ClusterStatus& all) {
  const bool responds = found.region.has_value() && found.region->ok();
  const auto region = responds ? **found.region : client::DetailedRegionsStatus();
  std::vector<std::string>& problems = found.status.problems;
  for (const client::RegionAlarm& alarm : region.alarms) {
    problems.push_back(alarm.message + "; " + alarm.next_step);
    all.has_tier_lost_state = all.has_tier_lost_state || alarm.code == "TIER_LOST_STATE";
  }
  if (found.region.has_value() && !region.status.renewed) {
    const std::string why =
        responds ? "it does not renew its validity in the global tier"
        : found.region->error().code == ErrorCode::kUnsupported
            ? "it is not a region yet; install the new folders on its machines, one at a time"
            : found.region->error().message;
    problems.push_back(why);
    all.not_renewing.push_back(name + ": " + why);
  }
  std::vector<std::string> domains;
  for (const client::DomainStatus& domain : region.status.domains) {
    if (domain.region == name) {
      domains.push_back(domain.name);
    }
  }
  const auto is_here = [&](const Machine& voter) { return sites.SiteOf(voter) == name; };
  all.regions.push_back({{"region", name},
                         {"quorum", found.status.has_quorum},
                         {"renewed", region.status.renewed},
                         {"voters", std::ranges::count_if(sites.global.machines, is_here)},
                         {"domains", fmt::format("{}", fmt::join(domains, ","))}});
}

void AddCluster(const std::string& name, ClusterStatus own, ClusterStatus& all) {
  for (Object& row : own.machines) {
    row.insert(row.begin(), {"cluster", name});
    all.machines.push_back(std::move(row));
  }
  for (const std::string& problem : own.problems) {
    all.problems.push_back(fmt::format("{}: {}", name, problem));
  }
  for (const std::string& warning : own.warnings) {
    all.warnings.push_back(fmt::format("{}: {}", name, warning));
  }
}

}  // namespace

void ClusterStatus::Print(Format format) const {
  Object answer = {{"healthy", problems.empty()},
                   {"quorum", has_quorum},
                   {"machines", machines},
                   {"problems", RowsOf("problem", problems)},
                   {"warnings", RowsOf("warning", warnings)}};
  if (!regions.empty()) {
    answer.insert(answer.begin() + 2, {"regions", regions});
  }
  cli::Print(format, answer);
}

ClusterStatus DescribeCluster(const Observation& seen, const Machines& machines) {
  ClusterStatus status;
  status.has_quorum = seen.view.has_value();
  bool awaits_tier = false;
  for (const Machine& machine : machines) {
    status.machines.push_back(RowOf(seen, machine));
    if (const Report* report = seen.ReportOf(machine.name); report != nullptr) {
      awaits_tier = awaits_tier || report->awaits_tier;
      for (const std::string& warning : report->warnings) {
        status.warnings.push_back("on " + machine.name + ", " + warning);
      }
    }
    if (std::string why = WhyNotHealthy(seen, machine); !why.empty()) {
      status.problems.push_back(std::move(why));
    }
  }
  if (std::string why = WhyNotSettled(seen, machines); status.problems.empty() && !why.empty()) {
    status.problems.push_back(std::move(why));
  }
  if (awaits_tier) {
    status.problems.emplace_back(
        "this region has not joined the global tier, and grants no lock until it has; `holdfast "
        "region status` says why");
  }
  for (const cluster::Contact& contact : seen.contacts) {
    if (std::string clock = DescribeContact(contact);
        contact.report.has_value() && !clock.empty()) {
      status.problems.push_back(std::move(clock));
    }
  }
  return status;
}

Result<Deployment> Deployment::Open(const cluster::AdminFolder& root) {
  Connection connection;
  connection.profile = root.path();
  connection.ca = root.path() / "ca.pem";
  connection.token_file = root.path() / "token";
  Deployment regions;
  HF_ASSIGN_OR_RETURN(regions.sites, root.ReadSites());
  HF_ASSIGN_OR_RETURN(regions.clients, ConnectToAllClusters(connection));
  HF_ASSIGN_OR_RETURN(regions.accesses, ClusterAccess::OpenAll({root.path(), {}, {}}));
  return regions;
}

ClusterStatus Deployment::Inspect() {
  std::vector<std::future<Findings>> pending;
  pending.reserve(accesses.size());
  for (std::size_t i = 0; i < accesses.size(); ++i) {
    pending.push_back(std::async(std::launch::async, InspectCluster, std::ref(*accesses[i]),
                                 std::ref(*clients[i].client)));
  }
  ClusterStatus all;
  IdentityLists identities;
  for (std::size_t i = 0; i < accesses.size(); ++i) {
    Findings found = pending[i].get();
    const std::string& name = clients[i].name;
    if (i == 0) {
      all.has_quorum = found.status.has_quorum;
      sites.global.machines = accesses[i]->machines();
    } else {
      AddRegion(name, sites, found, all);
    }
    if (found.identities.has_value() && found.identities->ok()) {
      identities[name] = std::move(**found.identities);
    } else if (found.identities.has_value()) {
      found.status.problems.push_back("its identities cannot be compared: " +
                                      found.identities->error().message);
    }
    AddCluster(name, std::move(found.status), all);
  }
  if (const std::string imbalance = sites.DescribeImbalance(); !imbalance.empty()) {
    all.problems.push_back(
        fmt::format("{}; add a region, or a witness with `holdfast cluster add HOST --profile {}`",
                    imbalance, accesses[0]->folder().path().string()));
  }
  for (std::string& difference : DescribeDifferences(identities)) {
    all.problems.push_back(std::move(difference));
  }
  return all;
}

}  // namespace holdfast::cli
