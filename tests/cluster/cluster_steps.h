// Common steps for the tests of a simulated cluster.
#pragma once

#include <optional>
#include <string>
#include <variant>

#include <gtest/gtest.h>

#include "service/replication/member.h"
#include "tools/sim/cluster.h"

namespace holdfast::engine {

inline void StartAll(sim::Cluster& cluster, int nodes) {
  for (int i = 0; i < nodes; ++i) {
    cluster.Start(i);
  }
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.Leader() >= 0; }, Seconds(5)));
  ASSERT_TRUE(cluster.RunUntil(
      [&] {
        for (int i = 0; i < nodes; ++i) {
          const Role role = cluster.member(i).role();
          if (role != Role::kLeading && role != Role::kStandby) {
            return false;
          }
        }
        return true;
      },
      Seconds(5)));
}

inline core::Granted GrantOf(sim::Cluster& cluster, std::uint64_t tag, const std::string& resource,
                             const std::string& id, Duration ttl = Seconds(10)) {
  EXPECT_TRUE(cluster.Propose(tag, sim::AcquireOf(resource, id, ttl)));
  std::optional<Reply> reply;
  EXPECT_TRUE(cluster.RunUntil(
      [&] {
        reply = cluster.TakeReply(tag);
        return reply.has_value();
      },
      Seconds(5)));
  const auto* outcome = reply ? std::get_if<core::Outcome>(&reply->answer) : nullptr;
  const auto* granted = outcome ? std::get_if<core::Granted>(outcome) : nullptr;
  EXPECT_NE(granted, nullptr);
  return granted != nullptr ? *granted : core::Granted{};
}

inline ErrorCode ErrorOf(const std::optional<Reply>& reply) {
  const auto* error = reply ? std::get_if<Error>(&reply->answer) : nullptr;
  return error != nullptr ? error->code : ErrorCode::kInternal;
}

// Returns the time until a node other than `before` leads and responds.
inline Duration GapAfter(sim::Cluster& cluster, int before) {
  const BootTime begun = cluster.now();
  EXPECT_TRUE(cluster.RunUntil([&] { return cluster.Leader() >= 0 && cluster.Leader() != before; },
                               Seconds(20)));
  return cluster.now() - begun;
}

}  // namespace holdfast::engine
