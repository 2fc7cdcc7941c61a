// Runs CentralTakes against a service that refuses, is silent or is slow, in virtual time.
#include "agent/limiter/service_health.h"

#include <map>
#include <vector>

#include <gtest/gtest.h>

#include "agent/limiter/central_takes.h"
#include "common/base/errors.h"

namespace holdfast::agent {
namespace {

class OutageTest : public testing::Test {
 protected:
  using Outcome = CentralTakes::Outcome;
  enum class Node : std::uint8_t { kUp, kRefusing, kSilent };
  struct Attempt {
    CentralTakes::Command command;
    BootTime sent_at;
  };
  struct Reply {
    Outcome outcome;
    Duration took;
  };

  void Start(std::size_t endpoints) {
    nodes.assign(endpoints, Node::kUp);
    takes.emplace(CentralTakesOptions{.endpoints = endpoints});
    ASSERT_EQ(Call().outcome, Outcome::kDecided);
  }

  void EndAttemptIfDue(const Attempt& attempt) {
    const CentralTakes::Command& command = attempt.command;
    const Node node = nodes[current % nodes.size()];
    if (node == Node::kUp && now >= attempt.sent_at + latency) {
      takes->OnResponse(command.id,
                        std::vector(command.lines.size(), core::TakeResult{.admitted = true}), now);
    } else if (node == Node::kRefusing || now >= command.deadline) {
      ++current;
      takes->OnFailure(
          command.id,
          node == Node::kRefusing ? UnavailableError("refused") : UnknownOutcomeError("timed out"),
          now);
    } else {
      return attempts.push_back(attempt);
    }
    Advance();
  }
  void Advance() {
    const CentralTakes::Output output = takes->Advance(now);
    for (const CentralTakes::Command& command : output.commands) {
      attempts.push_back({command, now});
    }
    for (const CentralTakes::Completion& completion : output.completions) {
      outcomes[completion.id] = completion.outcome;
    }
    EXPECT_GT(takes->NextWake(), now);
  }
  void Run(Duration time) {
    for (const BootTime end = now + time; now < end;) {
      now += Millis(1);
      for (const Attempt& attempt : std::exchange(attempts, {})) {
        EndAttemptIfDue(attempt);
      }
      if (takes->NextWake() <= now) {
        Advance();
      }
    }
  }
  std::uint64_t Submit(BootTime deadline = BootTime::max()) {
    ++last_id;
    takes->Submit({last_id, {{"api", std::to_string(last_id)}}, {spec}, deadline}, now);
    Advance();
    return last_id;
  }
  Reply Call(BootTime deadline = BootTime::max()) {
    const BootTime start = now;
    const std::uint64_t id = Submit(deadline);
    while (!outcomes.contains(id)) {
      Run(Millis(1));
    }
    return {outcomes.at(id), now - start};
  }

  core::LimitSpec spec{.tokens = 1, .period = 1, .burst = kOneToken, .per_key = true};
  BootTime now{Seconds(100)};
  std::vector<Node> nodes;
  std::size_t current = 0;
  Duration latency = Millis(2);
  std::optional<CentralTakes> takes;
  std::vector<Attempt> attempts;
  std::map<std::uint64_t, Outcome> outcomes;
  std::uint64_t last_id = 0;
};

TEST_F(OutageTest, OnlyTheFirstTimeoutIsSpentOnRefusedConnections) {
  Start(1);
  nodes = {Node::kRefusing};
  EXPECT_EQ(Call().took, spec.timeout);
  EXPECT_TRUE(takes->is_outage());
  EXPECT_LE(Call().took, Millis(30));
  const std::uint64_t commands = takes->counts().commands;
  for (int i = 0; i < 1000; ++i) {
    EXPECT_LE(Call().took, Millis(1));
    Run(Millis(1));
  }
  EXPECT_LT(takes->counts().commands - commands, 50U);
}

TEST_F(OutageTest, TheFirstCallersAfterAQuietRecoveryAreDecided) {
  Start(3);
  nodes.assign(3, Node::kRefusing);
  Call();
  Run(Millis(1500));
  nodes[(current + 2) % 3] = Node::kUp;
  const std::uint64_t other = Submit();
  EXPECT_EQ(Call().outcome, Outcome::kDecided) << "every endpoint is tried";
  EXPECT_EQ(outcomes.at(other), Outcome::kDecided);
  EXPECT_FALSE(takes->is_outage());
}

TEST_F(OutageTest, NoCallerWaitsForTheProbesOfASilentService) {
  Start(1);
  nodes = {Node::kSilent};
  EXPECT_EQ(Call().took, spec.timeout);
  Run(Seconds(1));
  for (int i = 0; i < 100; ++i) {
    EXPECT_EQ(Call().took, Duration{});
    EXPECT_LE(attempts.size(), 1U);
    Run(Millis(50));
  }
  nodes = {Node::kUp};
  Run(Millis(30));
  EXPECT_FALSE(takes->is_outage());
  EXPECT_EQ(Call().outcome, Outcome::kDecided);
}

TEST_F(OutageTest, OneSlowOrLostResponseIsNoOutage) {
  Start(1);
  for (const Duration stall : {Millis(900), Millis(1200)}) {
    nodes = {Node::kSilent};
    Submit();
    Run(stall);
    const std::uint64_t next = Submit();
    nodes = {Node::kUp};
    Run(Millis(10));
    EXPECT_EQ(outcomes.at(next), Outcome::kDecided);
  }
}

TEST_F(OutageTest, APoolWithALongTimeoutOutlastsAFailover) {
  Start(3);
  nodes.assign(3, Node::kRefusing);
  Call();
  Run(Seconds(1));
  spec.timeout = Seconds(5);
  const std::uint64_t patient = Submit();
  Run(Seconds(2));
  nodes[1] = Node::kUp;
  Run(Millis(100));
  EXPECT_EQ(outcomes.at(patient), Outcome::kDecided);
}

TEST_F(OutageTest, ImpatientCallersCannotKeepTheServiceAway) {
  Start(1);
  latency = Millis(30);
  nodes = {Node::kRefusing};
  Call();
  nodes = {Node::kUp};
  for (int i = 0; i < 100; ++i) {
    Call(now + Millis(1));
    Run(Millis(1));
  }
  EXPECT_EQ(Call().outcome, Outcome::kDecided);
}

TEST_F(OutageTest, AProbeWaitsAsLongAsATakeWould) {
  Start(1);
  spec.timeout = Seconds(3);
  nodes = {Node::kSilent};
  Call();
  Run(Seconds(10));
  nodes = {Node::kUp};
  latency = Seconds(2);
  Run(Seconds(5));
  EXPECT_EQ(Call().outcome, Outcome::kDecided);
}

}  // namespace
}  // namespace holdfast::agent
