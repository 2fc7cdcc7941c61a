#include "service/server/region_ceiling.h"

#include <algorithm>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "service/region/internal_client.h"
#include "service/region/tier.h"
#include "service/replication/forwarder.h"
#include "service/replication/link_handshake.h"
#include "service/server/node.h"
#include "service/server/region_runtime.h"
#include "service/server/tier_connection.h"

namespace holdfast::server {
namespace {

// The first call over a WAN takes several round trips.
constexpr Duration kTierReadTimeout = Seconds(3);

// What one voter, or one node of another region, has reported.
struct CeilingReport {
  // It counts even without a topology: a node without a leader still knows its last token.
  core::Token highest = 0;
  Result<core::Topology> topology = UnavailableError("it does not respond");
};

core::Token HighestTokenIn(const core::Topology& topology) {
  core::Token highest = 0;
  for (const core::Region& region : topology.regions) {
    highest = std::max(highest, region.ceiling);
  }
  for (const core::Domain& domain : topology.domains) {
    highest = std::max(highest, domain.floor);
  }
  return highest;
}

// Each voter is asked on its own, because a client of several first compares them one by one.
Result<region::TierSnapshot> ReadTierAt(const std::string& voter, const RegionSetup& setup,
                                        rpc::Queue& queue) {
  etcd::ClientOptions options = setup.tier;
  options.endpoints = {voter};
  HF_ASSIGN_OR_RETURN(const auto client, etcd::Client::Create(options, queue, {}));
  const journal::etcd::Answer answer =
      client->Call(region::ReadOnlyTxn(setup.options.prefix, setup.options.name), kTierReadTimeout);
  if (const auto* failure = std::get_if<journal::etcd::Failure>(&answer)) {
    return failure->error;
  }
  return region::TierSnapshot::Decode(setup.options.prefix,
                                      std::get<journal::etcd::TxnResult>(answer));
}

CeilingReport QueryVoter(const std::string& voter, const RegionSetup& setup, rpc::Queue& queue) {
  const Result<region::TierSnapshot> tier = ReadTierAt(voter, setup, queue);
  if (!tier.ok()) {
    return {.topology = tier.error()};
  }
  CeilingReport report{.topology = tier->ToTopology()};
  // A topology leaves out the regions that were removed.
  for (const auto& [name, stored] : tier->regions) {
    report.highest = std::max(report.highest, stored.record.region.ceiling);
  }
  return report;
}

// Sends a node of another region two queries that every release knows. The node answers the first
// itself, and forwards the second to its leader.
class RegionNodeQuery final : private engine::LinkSink {
 public:
  RegionNodeQuery(const RegionSetup& setup, rpc::Queue& queue)
      : port_(peers::MakePeerLink(*this, queue, setup.tls, setup.options.name,
                                  std::bind_front(&RegionNodeQuery::OnLinkEnded, this))) {}

  CeilingReport Run(const std::string& address) {
    constexpr std::uint64_t kLink = 1;
    engine::EngineOutput refused;
    forwarder_.Accept({.proposal = {1, core::Query(core::GetCounts{})}}, refused);
    forwarder_.Accept({.proposal = {2, core::Query(core::DescribeRegions{})}}, refused);
    std::string frame = forwarder_.TakeFrame(engine::Forwarder::Receiver::kOtherRegion);
    port_->Connect(kLink, address);
    port_->Send(kLink, std::move(frame));
    std::unique_lock lock(mutex_);
    finished_.wait_for(lock, engine::LinkHandshake::kTimeout, [this] { return is_finished_; });
    return report_;
  }

 private:
  void OnPeerFrame(std::uint64_t /*link*/, std::string&& frame) override {
    const std::lock_guard lock(mutex_);
    engine::EngineOutput output;
    const Status decoded = forwarder_.OnFrame(frame, output);
    if (!decoded.ok()) {
      report_.topology = decoded.error();
    }
    for (auto& [front, reply] : output.replies) {
      RecordReply(reply);
    }
    is_finished_ = !decoded.ok() || forwarder_.open() == 0;
    finished_.notify_one();
  }

  void RecordReply(engine::Reply& reply) {
    if (const auto* error = std::get_if<Error>(&reply.answer)) {
      report_.topology = *error;
    } else if (core::RegionsView* view = region::RegionsIn(reply)) {
      report_.topology = std::move(view->topology);
    } else if (const auto* counts =
                   std::get_if<core::CountsView>(std::get_if<core::View>(&reply.answer))) {
      report_.highest = counts->last_token;
    }
  }

  // The reason is not known yet; OnLinkEnded follows.
  void OnPeerBroken(std::uint64_t /*link*/) override {}
  void OnLinkEnded(std::uint64_t /*link*/, const std::string& reason) {
    const std::lock_guard lock(mutex_);
    if (!std::exchange(is_finished_, true) && !reason.empty()) {
      report_.topology = UnavailableError(reason);
    }
    finished_.notify_one();
  }

  std::mutex mutex_;
  std::condition_variable finished_;
  bool is_finished_ = false;
  engine::Forwarder forwarder_;
  CeilingReport report_;
  // The port calls back until it is gone, so it is destroyed first.
  const std::unique_ptr<engine::PeerPort> port_;
};

// Asks all voters and nodes at once, and then the nodes that their responses name.
class CeilingSurvey {
 public:
  CeilingSurvey(RegionSetup setup, const core::Topology& known)
      : setup_(std::move(setup)), tier_id_(known.id) {
    for (const std::string& voter : LoadVoters(setup_.tier.endpoints, setup_.voters_file)) {
      pending_.emplace_back("the global tier", std::async(std::launch::async, [this, voter] {
                              return QueryVoter(voter, setup_, queue_);
                            }));
    }
    AddTopology(known);
  }

  Result<core::Token> Finish() {
    for (; !pending_.empty(); pending_.pop_front()) {
      AddReport(pending_.front().first, pending_.front().second.get());
    }
    if (has_answer_) {
      return highest_;
    }
    std::vector<std::string> reasons;
    reasons.reserve(problems_.size() + 1);
    for (const auto& [source, problem] : problems_) {
      reasons.push_back(fmt::format("{}: {}", source, problem));
    }
    if (asked_.empty()) {
      reasons.emplace_back("no other region is known");
    }
    return UnavailableError(
        fmt::format("neither the global tier nor another region reports the token ceilings ({})",
                    fmt::join(reasons, "; ")));
  }

 private:
  void AddReport(const std::string& source, const CeilingReport& report) {
    highest_ = std::max(highest_, report.highest);
    if (!report.topology.ok()) {
      problems_.try_emplace(source, report.topology.error().message);
      return;
    }
    AddTopology(*report.topology);
    // A tier or log that was begun after a loss knows nothing of the earlier tokens.
    if (report.topology->regions.empty()) {
      problems_[source] = "it has no record of any region";
    } else if (!IsZero(tier_id_) && report.topology->id != tier_id_) {
      problems_[source] = "it belongs to another set of regions";
    } else {
      has_answer_ = true;
    }
  }

  void AddTopology(const core::Topology& topology) {
    highest_ = std::max(highest_, HighestTokenIn(topology));
    for (const core::Region& region : topology.regions) {
      for (const std::string& address : region.addresses) {
        if (region.name != setup_.options.name && asked_.insert(address).second) {
          pending_.emplace_back("region " + region.name,
                                std::async(std::launch::async, [this, address] {
                                  return RegionNodeQuery(setup_, queue_).Run(address);
                                }));
        }
      }
    }
  }

  const RegionSetup setup_;
  const Id128 tier_id_;
  rpc::Queue queue_;
  std::set<std::string> asked_;  // The addresses of nodes.
  std::deque<std::pair<std::string, std::future<CeilingReport>>> pending_;
  core::Token highest_ = 0;
  bool has_answer_ = false;
  std::map<std::string, std::string> problems_;  // One for the tier, and one for each region.
};

}  // namespace

Result<core::Token> FindRegionCeiling(const Config& config, const core::Topology& known) {
  HF_ASSIGN_OR_RETURN(RegionSetup setup, LoadRegionSetup(config));
  return CeilingSurvey(std::move(setup), known).Finish();
}

}  // namespace holdfast::server
