// Test doubles for the parts of the region controller: a region whose log commits when the test
// says so, and a fixture that adds a global tier in memory.
#pragma once

#include <algorithm>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "service/region/internal_client.h"
#include "service/region/local_region.h"
#include "service/region/renewer.h"
#include "service/region/tier_cache.h"
#include "service/region/tier_membership.h"
#include "service/replication/testing/fake_etcd.h"

namespace holdfast::region {

// Region "a", with a real state machine and no cluster. It records everything that it is told to
// send.
class FakeRegion final : public LocalRegion, public InternalClient {
 public:
  struct Proposal {
    core::Command command;
    Callback callback;
  };
  struct Message {
    std::string region;
    Callback callback;
  };

  FakeRegion() { settings.name = "a"; }

  const Options& options() const override { return settings; }
  const core::Machine& machine() const override { return machine_; }
  const Id128& log_id() const override { return log_id_; }
  std::uint64_t leader_epoch() const override { return 5; }
  std::vector<etcd::NodeRecord> ListNodes() const override {
    std::vector<etcd::NodeRecord> nodes(1);
    nodes[0].address = "peer:1";
    nodes[0].client_address = "client:1";
    return nodes;
  }

  void Propose(core::Command command, Callback callback) override {
    proposals.push_back({std::move(command), std::move(callback)});
  }
  void Send(const core::Region& to, engine::Request /*request*/, BootTime /*deadline*/,
            Callback callback) override {
    messages.push_back({to.name, std::move(callback)});
  }
  void Respond(const engine::ReplyTo& to, engine::Reply&& reply) override {
    responses.emplace_back(std::move(reply)).tag = to.tag;
  }
  void ExpireRequests(BootTime /*now*/) override {}
  void CancelCallbacks() override { proposals.clear(); }

  // Applies one command to the log.
  core::Outcome Apply(core::Command command) {
    core::Applied applied;
    machine_.Apply({machine_.index() + 1, 1, machine_.now() + Millis(1), {}, {std::move(command)}},
                   applied);
    return std::move(applied.outcomes.front());
  }
  // Applies all proposals, and runs their callbacks.
  void Commit(BootTime now) {
    for (Proposal& proposal : std::exchange(proposals, {})) {
      engine::Reply reply{0, Apply(std::move(proposal.command))};
      if (proposal.callback) {
        proposal.callback(reply, now);
      }
    }
  }
  // Gives the same reply to all messages that were sent to other regions.
  void ReplyToMessages(const std::function<engine::Reply()>& make_reply, BootTime now) {
    for (const Message& message : std::exchange(messages, {})) {
      engine::Reply reply = make_reply();
      message.callback(reply, now);
    }
  }

  Options settings;
  std::vector<Proposal> proposals;
  std::vector<Message> messages;
  std::vector<engine::Reply> responses;

 private:
  core::Machine machine_{core::kFeatureLevelMax};
  Id128 log_id_{1};
};

// The tier has the regions a and b. Region a owns the domain eu and b owns us, each with one fenced
// namespace, "eu.x" and "us.x". Nothing has read the tier yet.
class TierFixture : public ::testing::Test {
 protected:
  static constexpr Duration kValidity = Seconds(6);
  static constexpr core::Token kCeilingOfB = 2000;

  TierFixture() {
    Write([](TierTxn& txn) {
      txn.EditMeta() = {
          .id = {9}, .era = 1, .etcd_cluster = 1, .validity = kValidity, .last_region_number = 2};
      txn.EditRegion("a").region = {
          .name = "a", .number = 1, .log_id = {1}, .highest_region_seen = 2, .ceiling = 1000};
      txn.EditRegion("b").region = {
          .name = "b", .number = 2, .log_id = {2}, .ceiling = kCeilingOfB};
      core::Policy fenced;
      fenced.protection = core::Guarantee::kFenced;
      fenced.lock_delay = {};
      for (const auto& [name, owner] : {std::pair("eu", "a"), std::pair("us", "b")}) {
        core::Domain& domain = txn.EditDomain(name);
        domain.epoch = 1;
        domain.owner = owner;
        domain.namespaces = {{domain.name + ".x", fenced}};
      }
    });
  }

  const std::string& prefix() const { return region_.options().prefix; }
  TierSnapshot Read() {
    Result<TierSnapshot> tier =
        TierSnapshot::Decode(prefix(), etcd_.Run(ReadOnlyTxn(prefix(), "a")));
    EXPECT_TRUE(tier.ok());
    return tier.ok() ? std::move(*tier) : TierSnapshot{};
  }
  // Changes the tier without telling the region.
  void Write(const std::function<void(TierTxn&)>& edit) {
    const TierSnapshot base = Read();
    TierTxn txn(base, "a", {});
    edit(txn);
    EXPECT_TRUE(etcd_.Run(txn.Build(prefix())).succeeded);
  }
  void RenewRegionB() {
    Write([](TierTxn& txn) { ++txn.EditRegion("b").renewal_number; });
  }
  // Brings the membership, the cache and the log up to date with the tier.
  void Sync() {
    const TierSnapshot tier = Read();
    membership_.OnRead(tier, {});
    cache_.OnRead(tier, /*continues=*/false, now_);
    region_.Apply({{}, {}, core::LearnTopology{{}, "a", tier.ToTopology()}});
  }
  TierTxn NewTxn() const { return {cache_.latest(), "a", {}}; }
  // Runs a transaction that must succeed, and then syncs.
  void RunTxn(const TierTxn& txn) {
    EXPECT_TRUE(etcd_.Run(txn.Build(prefix())).succeeded);
    Sync();
  }
  // Lets time pass while this region renews every second.
  void RenewFor(Duration duration) {
    renewer_.RecordRenewal(now_, now_);
    for (const BootTime end = now_ + duration; now_ < end;) {
      now_ = std::min(now_ + Seconds(1), end);
      renewer_.RecordRenewal(now_, now_);
    }
  }

  BootTime now_ = BootTime{} + Seconds(1000);
  etcd::FakeEtcd etcd_;
  FakeRegion region_;
  TierCache cache_{region_};
  TierMembership membership_{region_};
  Renewer renewer_{region_, cache_, now_};
};

}  // namespace holdfast::region
