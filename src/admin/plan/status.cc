#include "admin/plan/status.h"

#include <map>
#include <set>
#include <utility>

#include "admin/plan/claims.h"
#include "admin/plan/identity_copy.h"
#include "service/cluster/health.h"

namespace holdfast::admin {
namespace {

Health DescribeMachines(const ClusterFacts& cluster) {
  const cluster::Observation& seen = cluster.seen;
  Health health;
  bool awaits_tier = false;
  for (const Machine& machine : cluster.machines) {
    if (const cluster::Report* report = seen.ReportOf(machine.name); report != nullptr) {
      awaits_tier = awaits_tier || report->awaits_tier;
      for (const std::string& warning : report->warnings) {
        health.warnings.push_back("on " + machine.name + ", " + warning);
      }
    }
    if (std::string why = WhyNotHealthy(seen, machine); !why.empty()) {
      health.problems.push_back(std::move(why));
    }
  }
  if (std::string why = WhyNotSettled(seen, cluster.machines);
      health.problems.empty() && !why.empty()) {
    health.problems.push_back(std::move(why));
  }
  if (awaits_tier) {
    health.problems.emplace_back(
        "this region has not joined the global tier, and grants no lock until it has; `holdfast "
        "region status` says why");
  }
  for (const cluster::Contact& contact : seen.contacts) {
    if (std::string clock = DescribeContact(contact);
        contact.report.has_value() && !clock.empty()) {
      health.problems.push_back(std::move(clock));
    }
  }
  return health;
}

// Adds the problems that a cluster's API has shown, which is asked only if a node is ready.
void AddApiProblems(const ClusterFacts& cluster, std::vector<std::string>& problems) {
  if (!cluster.HasReadyNode()) {
    return;
  }
  if (cluster.region.ok()) {
    for (const client::RegionAlarm& alarm : cluster.region->alarms) {
      problems.push_back(alarm.message + "; " + alarm.next_step);
    }
  }
  if (!cluster.is_global() && !cluster.is_renewed()) {
    problems.push_back(cluster.DescribeMissingRenewal());
  }
  if (!cluster.identities.ok()) {
    problems.push_back("its identities cannot be compared: " + cluster.identities.error().message);
  }
}

// A command that changes several clusters is named once.
std::set<std::string> DescribeChanges(const Facts& facts) {
  std::set<std::string> changes;
  for (const ClusterFacts& each : facts.clusters) {
    const Record record = each.record.ok() ? each.record->record : Record();
    if (record.claim.has_value()) {
      const bool is_running = record.claim->is_running && !each.record->is_owner_gone;
      changes.insert(DescribeClaim(*record.claim) +
                     (is_running ? ", which has not ended" : ", which is unfinished; repeat it"));
    } else if (record.replacement.has_value()) {
      changes.insert(record.replacement->owner +
                     " has begun to replace the CAs; finish it with `holdfast cluster replace-ca`");
    }
  }
  return changes;
}

}  // namespace

Health DescribeHealth(const Facts& facts) {
  Health all;
  std::map<std::string, IdentityList> identities;
  for (const ClusterFacts& each : facts.clusters) {
    Health own = DescribeMachines(each);
    if (facts.has_regions()) {
      AddApiProblems(each, own.problems);
    }
    for (const std::string& problem : own.problems) {
      all.problems.push_back(facts.has_regions() ? each.Qualify(problem) : problem);
    }
    for (const std::string& warning : own.warnings) {
      all.warnings.push_back(facts.has_regions() ? each.Qualify(warning) : warning);
    }
    if (each.identities.ok()) {
      identities[each.name] = each.identities->list;
    }
  }
  if (!facts.folder_age.ok()) {
    all.problems.push_back(facts.folder_age.error().message);
  }
  if (facts.has_regions() && facts.folder.sites.has_value()) {
    if (const std::string imbalance = facts.DescribeSites().DescribeImbalance();
        !imbalance.empty()) {
      all.problems.push_back(imbalance +
                             "; add a region, or a witness with `holdfast cluster add HOST` and "
                             "the profile admin/regions/global");
    }
  }
  all.problems.append_range(DescribeDifferences(identities));
  all.warnings.append_range(DescribeChanges(facts));
  return all;
}

Status StatusPlanner::AddSteps(const Facts& facts, BootTime /*now*/, Plan& plan) {
  if (const Health health = DescribeHealth(facts); !health.problems.empty()) {
    plan.Add({{}, Wait{"everything is healthy", health.problems.front(), Wait::Expiry::kSucceed}});
  }
  return {};
}

}  // namespace holdfast::admin
