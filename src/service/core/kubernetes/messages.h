// The commands, queries and results for the Lease objects of Kubernetes
// (docs/reference/kubernetes.md). A Lease object is a small stored document. While it names a
// holder, the lock of the same name is held.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/id.h"
#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/core/facts.h"
#include "service/core/terms.h"

namespace holdfast::core {

inline constexpr std::size_t kLeaseTextBytesMax = 8192;  // The labels and the document together.
inline constexpr std::size_t kLeaseObjectsMax = 65'536;
inline constexpr std::size_t kLeaseObjectsPerNamespaceMax = 16'384;

// Each change of any object gets the next even number as its version. An odd version is that of a
// lock which is held without an object, so a watch from it knows that its client has seen the lock.
constexpr bool IsVersionOfLock(std::uint64_t version) {
  return version % 2 == 1;
}

// What a client writes into a Lease object.
struct LeaseContent {
  std::string holder = {};  // It is empty if the lease is free.
  std::uint32_t transitions = 0;
  // The front encodes all other fields in these two texts, which the core does not interpret.
  std::string labels = {};
  std::string document = {};
};

// A lock that is held under the name of a Lease object, but was not taken through the object.
struct OtherHolder {
  std::string owner = {};
  WallTime since{};
  WallTime renewed{};
  Duration ttl{};
};

struct LeaseObject {
  std::string name_space = {};
  std::string name = {};
  Id128 uid{};
  WallTime created{};
  std::uint64_t version = 0;
  Token token = 0;  // That of the current or the last holder. It is 0 if there has been none.
  LeaseContent content = {};
  std::optional<OtherHolder> other_holder = {};
};

// The object must still have these values. Zero matches anything.
struct LeasePreconditions {
  std::uint64_t version = 0;
  Id128 uid{};
};

// Creates or replaces an object, and acquires, renews or releases its lock as the holder says.
struct WriteLease {
  static constexpr CommandFacts kFacts{.name = "write_lease",
                                       .at_agent = AtAgent::kRefuse,
                                       .caller_holds = Held::kNothing,
                                       .for_users = true,
                                       .grants = true};
  std::string resource = {};
  bool create = false;  // If this is false, a missing object is created too.
  LeasePreconditions expected = {};
  LeaseContent content = {};
  Duration ttl{};    // 0 stands for the namespace's default.
  Id128 lease_id{};  // The engine generates this.

  bool TakesSpace() const { return create; }
  const std::string* Subject() const { return &resource; }
  Id128& DrawnId() { return lease_id; }
};

// Removes an object, and releases its lock.
struct DeleteLease {
  static constexpr CommandFacts kFacts{.name = "delete_lease",
                                       .at_agent = AtAgent::kRefuse,
                                       .caller_holds = Held::kNothing,
                                       .for_users = true};
  std::string resource = {};
  LeasePreconditions expected = {};
  // Allows the deletion of a lease that another principal holds. It needs an administrator.
  bool as_admin = false;

  const std::string* Subject() const { return &resource; }
};

// The numbers are sent between nodes. The results up to kDeleted are the successful ones.
enum class LeaseResult : std::uint8_t {
  kAcquired = 1,
  kRenewed = 2,
  kReleased = 3,
  kStored = 4,  // The object had no holder, and still has none.
  kDeleted = 5,
  kNotFound = 6,
  kExists = 7,
  kVersionMissing = 8,
  kOutdated = 9,         // A precondition does not hold.
  kHeld = 10,            // The object has another holder, whose lease has not run out.
  kOtherPrincipal = 11,  // Another principal has taken the lease.
  kOtherHolder = 12,     // The lock was not taken through the object.
  kDelayed = 13,         // The lock-delay of such a lock is running.
  // The lease is being broken, has reached the hold limit, or was restored from a backup.
  kNotRenewable = 14,
};
inline constexpr std::size_t kLeaseResults = 14;
constexpr bool EnumInRange(LeaseResult result) {
  return result >= LeaseResult::kAcquired && result <= LeaseResult::kNotRenewable;
}
const char* LeaseResultName(LeaseResult result);

struct LeaseChanged {
  LeaseResult result = LeaseResult::kNotFound;
  bool created = false;
  // The lease of the lock that was acquired, renewed or released, and the TTL that it has got.
  Token token = 0;
  Duration ttl{};
  // The object after a write, or before a deletion. After a refusal it is the object as it is.
  std::optional<LeaseObject> object = {};

  bool Succeeded() const { return result <= LeaseResult::kDeleted; }
};

// Selects the objects that a query is about.
struct LeaseScope {
  std::string name_space = {};  // If this is empty, all namespaces of the log are meant.
  std::string name = {};        // If this is empty, all objects are meant.

  const std::string* Subject() const { return &name; }
  const std::string* Scope() const { return name_space.empty() ? nullptr : &name_space; }
};

// Reads a page of objects, in the order of their namespaces and names. With a namespace and a name,
// it also finds a lock that is held without an object.
struct ReadLeases : LeaseScope {
  static constexpr QueryFacts kFacts{
      .name = "read_leases", .at_agent = AtAgent::kRefuse, .in_namespace = false};
  // The page begins after this object.
  std::string after_namespace = {};
  std::string after_name = {};
  std::uint32_t page_size = 0;  // 0 stands for the largest page.
};

struct LeasesView {
  std::vector<LeaseObject> objects = {};
  bool more = false;
  std::uint64_t version = 0;  // The changes after this version are not in the page.
};

// Reads the changes after a version. A leader replies from its applied state, without
// confirming that it is still the leader.
struct ReadLeaseChanges : LeaseScope {
  static constexpr QueryFacts kFacts{
      .name = "read_lease_changes", .at_agent = AtAgent::kRefuse, .in_namespace = false};
  std::uint64_t after = 0;
};

struct LeaseChange {
  enum class Kind : std::uint8_t { kAdded = 1, kModified = 2, kDeleted = 3 };
  Kind kind = Kind::kAdded;
  LeaseObject object = {};                        // Its version is that of the change.
  std::optional<std::string> labels_before = {};  // This is set if the change replaced them.
};
constexpr bool EnumInRange(LeaseChange::Kind kind) {
  return kind >= LeaseChange::Kind::kAdded && kind <= LeaseChange::Kind::kDeleted;
}

struct LeaseChangesView {
  bool expired = false;  // Some of the changes are no longer known, so none are returned.
  std::vector<LeaseChange> changes = {};
  bool more = false;
  std::uint64_t version = 0;  // The next query asks for the changes after this version.
  // For a query with a name: the lock of that name, if it is held without an object.
  std::optional<LeaseObject> lock_without_object = {};
};

Status Check(const WriteLease& command);
// Refuses a duration above the `ttl_max` of a namespace.
Status CheckDuration(const WriteLease& command, Duration ttl_max);
Status Check(const DeleteLease& command);
Status Check(const ReadLeases& query);
Status Check(const ReadLeaseChanges& query);

// Registers these messages with the core. The order of the types is part of the stored format.
struct KubernetesMessages {
  static constexpr std::uint32_t kPart = 7;
  static constexpr std::uint32_t kFirstLevel = 5;
  using Commands = Tagged<Tag<1793, WriteLease>, Tag<1794, DeleteLease>>;
  using Outcomes = Tagged<Tag<1793, LeaseChanged>>;
  using Queries = Tagged<Tag<1793, ReadLeases>, Tag<1794, ReadLeaseChanges>>;
  using Views = Tagged<Tag<1793, LeasesView>, Tag<1794, LeaseChangesView>>;
  static const char* EventName(EventKind /*kind*/) { return nullptr; }
};

}  // namespace holdfast::core
