// The table of a namespace's policy, apart from its protection. The state machine, the stored form,
// the API, the C++ library and the command line all take their fields from here.
//
// To add a policy, append a row with the open feature level. Then add a field of the same name to
// Policy in admin.proto and in holdfast/types.h, without which the programs do not compile.
#pragma once

#include <cstdint>

#include "common/base/time.h"

namespace holdfast {

inline constexpr Duration kPolicyDay = Seconds(86'400);

// A row has the type, the name, the default, the lowest and the highest value, the first feature
// level and the help text. Level 0 means that the first release had it. The rows are in the order
// in which they are stored. Durations are TIME rows, because protobuf gives them other accessors.
// clang-format off
#define HOLDFAST_POLICY_FIELDS(TIME, VALUE)                                                        \
  VALUE(bool, strict, false, false, true, 0,                                                       \
        "Reject every acquire while the protection is advisory")                                   \
  TIME(Duration, ttl_default, Seconds(30), Millis(100), kPolicyDay, 0,                             \
       "TTL of a lease whose request gives none")                                                  \
  TIME(Duration, ttl_min, Seconds(1), Millis(100), kPolicyDay, 0,                                  \
       "Shortest TTL that a client may request")                                                   \
  TIME(Duration, ttl_max, Seconds(600), Millis(100), kPolicyDay, 0,                                \
       "Longest TTL that a client may request")                                                    \
  TIME(Duration, hold_max, Seconds(0), Seconds(0), 30 * kPolicyDay, 0,                             \
       "Hold time after which renewals are rejected; 0s means no limit")                           \
  TIME(Duration, wait_max, Seconds(3600), Seconds(0), kPolicyDay, 0,                               \
       "Longest time that a client may wait in a queue")                                           \
  VALUE(std::uint32_t, waiters_per_resource, 1000, 0, 100'000, 0,                                  \
        "Maximum length of a lock's queue")                                                        \
  VALUE(std::uint32_t, waiters_per_tenant, 20'000, 0, 1'000'000, 0,                                \
        "Maximum number of waiting requests per identity")                                         \
  VALUE(std::uint32_t, holds_per_tenant, 100'000, 1, 1'000'000, 0,                                 \
        "Maximum number of locks per identity")                                                    \
  VALUE(std::uint32_t, sessions_per_tenant, 50'000, 0, 1'000'000, 0,                               \
        "Maximum number of sessions per identity")                                                 \
  TIME(Duration, lock_delay, Seconds(10), Seconds(0), Seconds(600), 0,                             \
       "How long a lock is not granted again after it expires or is broken")                       \
  TIME(Duration, request_memory, Seconds(600), Seconds(1), kPolicyDay, 0,                          \
       "How long request IDs are remembered")                                                      \
  VALUE(std::uint64_t, request_bytes_per_tenant, 512ULL << 20U, 65'536, 16ULL << 30U, 0,           \
        "Memory for the remembered request IDs of one identity, in bytes")                         \
  TIME(Duration, detach_grace, Seconds(10), Seconds(0), Seconds(600), 0,                           \
       "How long a disconnected waiter keeps its place in the queue")                              \
  TIME(Duration, redis_ttl_max, 7 * kPolicyDay, Millis(100), 365 * kPolicyDay, 5,                  \
       "Longest expiry of a Redis lock")                                                           \
  VALUE(bool, redis_endless_locks, false, false, true, 5,                                          \
        "Keep a Redis lock without an expiry until it is released, instead of for 24 hours")       \
  VALUE(std::uint32_t, runs_per_tenant, 10'000, 0, 1'000'000, 6,                                   \
        "Maximum number of successful runs that are remembered per identity")                      \
  VALUE(std::uint32_t, holders_per_resource, 10'000, 1, 100'000, 6,                                \
        "Maximum number of shared holds of one lock")                                              \
  VALUE(std::uint32_t, quota_share_percent, 100, 1, 100, 7,                                        \
        "Percentage of the service's pools, keys, plans and quota agents that the namespace may "  \
        "use. A new namespace starts with 25")
// clang-format on

template <typename T>
struct PolicyField {
  const char* name;
  T default_value;
  T low;
  T high;
  std::uint32_t level;
  const char* help;
};

// Calls `visit` for each row, with its PolicyField and the member of that name in each of
// `policies`.
template <typename Visit, typename... Policies>
constexpr void ForEachPolicyField(const Visit& visit, Policies&... policies) {
#define HOLDFAST_VISIT(Type, name, ...) \
  visit(PolicyField<Type>{#name, __VA_ARGS__}, policies.name...);
  HOLDFAST_POLICY_FIELDS(HOLDFAST_VISIT, HOLDFAST_VISIT)
#undef HOLDFAST_VISIT
}

}  // namespace holdfast
