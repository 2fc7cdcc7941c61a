// A model of everything that administrators change: one cluster, or regions with their global
// cluster. The supervisors run their real decisions. The logs, the tier and the certificates are
// models, which check that no lock gets two holders and that no CA splits a cluster.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "admin/testing/model_identities.h"
#include "service/cluster/testing/model_cluster.h"
#include "service/region/tier.h"

namespace holdfast::admin {

struct ModelCredentials {
  Trust node;
  std::optional<Trust> tier;
  std::string api_issuer;
};

// What a machine's folder has for one of its roles.
struct ModelRole {
  cluster::ModelFolder folder;
  ModelCredentials credentials;
};

struct ModelLog {
  Id128 id{};
  bool is_restored = false;
  ModelIdentities identities = {};
  bool has_joined = false;
  bool is_renewed = false;
  std::map<std::string, Machines> regions = {};  // The tier's list, as of the last renewal.
  std::uint64_t last_token = 0;
  BootTime blocked_until{};
};

struct ModelSite {
  ModelSite(std::mt19937& random, const BootTime& now) : hosts(random, now) {}

  cluster::ModelCluster hosts;
  std::map<std::string, ModelCredentials> credentials;  // The keys name the machines.
  std::map<std::uint64_t, ModelLog> logs;               // The keys are the IDs of the etcds.
  std::size_t logs_seen = 0;
  ModelIdentities backup;
  int quiet_rounds = 0;
  // The log that last granted a lock under this name, and until when that is held.
  Id128 granted_by{};
  BootTime held_until{};
  std::uint64_t last_token = 0;
};

// Not thread-safe.
class ModelWorld {
 public:
  static constexpr Duration kTick = Millis(500);

  explicit ModelWorld(std::uint32_t seed);

  // Returns a number from 0 to `count` - 1.
  std::size_t Below(std::size_t count) { return random_() % count; }
  bool OneIn(std::uint32_t odds) { return Below(odds) == 0; }
  BootTime now() const { return now_; }
  WallTime wall() const { return WallTime(now_.time_since_epoch()); }
  // Returns a text of 64 hexadecimal digits that differs for each call.
  std::string CreateId();

  // Lets some time pass, in which each supervisor has a round.
  void Tick();
  // Runs the action in a tick within this time.
  void RunLater(Duration most, std::function<void()> action);
  bool has_pending_actions() const { return !later_.empty(); }
  void set_has_faults(bool has_faults) { has_faults_ = has_faults; }
  bool has_faults() const { return has_faults_; }

  // Returns the cluster, and wakes it up. One that is whole and untouched is not simulated.
  ModelSite& Touch(const std::string& cluster);
  const std::map<std::string, ModelSite>& sites() const { return sites_; }
  // Returns the cluster's own list, or an empty one.
  Machines ListMachines(const std::string& cluster) const;
  // Returns the log that a client reaches at these endpoints, or null.
  ModelLog* FindLog(const std::string& cluster, const std::vector<std::string>& endpoints);
  // Returns the newest log of the cluster, or null.
  ModelLog* FindNewestLog(const std::string& cluster);

  // Starts the machine with this folder, unless it runs and is in use.
  void Install(const std::string& cluster, const ModelRole& role);
  // Calls `fault` for the machine's host in each cluster in which it has one.
  void Apply(const std::string& machine, void (cluster::ModelCluster::*fault)(std::size_t));
  std::optional<std::size_t> FindHost(const std::string& cluster, const std::string& machine) const;

  // Whether a machine that is not in its cluster's list has a key that a listed machine accepts.
  bool AdmitsOutsider() const;

  bool IsInTier(const std::string& region) const;
  Result<client::SteerResult> RemoveFromTier(const std::string& region);
  client::DetailedRegionsStatus DescribeRegions(const std::string& region,
                                                const ModelLog& log) const;

  // Only the first rule that is broken is kept.
  void Require(bool holds, const char* rule) { findings_.Require(holds, rule); }
  void Count(const std::string& event) { ++findings_.events[event]; }
  void Trace(const std::string& text);
  // Counts the event, and traces it with its subject.
  void Note(const std::string& event, const std::string& subject);
  const cluster::ModelFindings& findings() const { return findings_; }
  // Returns the trace, and the state of all machines.
  std::string Describe() const;

 private:
  void RunSite(const std::string& name, ModelSite& site);
  void NoteNewLogs(const std::string& name, ModelSite& site);
  void Renew(const std::string& name, ModelLog& log);
  void Grant(ModelSite& site, ModelLog& log);

  std::mt19937 random_;
  BootTime now_{};
  bool has_faults_ = false;
  std::uint64_t last_id_ = 0;
  std::map<std::string, ModelSite> sites_;
  region::TierSnapshot tier_;
  std::map<std::string, Machines> tier_machines_;
  std::multimap<BootTime, std::function<void()>> later_;
  cluster::ModelFindings findings_;
  std::string trace_;
};

// Whether each of the two accepts the other's certificate.
bool CanTalk(const Trust& one, const Trust& other);

}  // namespace holdfast::admin
