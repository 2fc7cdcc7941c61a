// The queries with which operators search locks, waits and sessions across namespaces. These are
// plain data. proto/holdfast/v1/inspection.proto describes the filters.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"
#include "service/core/facts.h"
#include "service/core/locks/messages.h"

namespace holdfast::core {

// The owner of an agent's shared sessions begins with this.
inline constexpr std::string_view kAgentOwnerPrefix = "agent@";

// What a caller may read. A search applies it while it scans, so that neither a page nor its cursor
// names anything else. Only the cursor of a scan that has reached its limit of work may have a
// number, such as a token, of something else.
struct Visibility {
  std::string principal = {};
  std::vector<std::string> namespaces = {};  // Empty means all.
  std::vector<std::string> prefixes = {};    // Empty means all.
};

// Where a search continues. Each order uses the fields that it needs, and any values are safe.
struct Cursor {
  std::string name_space = {};
  std::string resource = {};
  // The first token, waiter id or session number to list, or the length of the next queue.
  std::uint64_t position = 0;
  // In the order of age: the next lease, and the token that it had. This is only a shortcut,
  // which is ignored if that lease has ended or the next page comes from another node.
  std::uint32_t slot = 0;
  // In the order of queue length, this is the id of the next queue's first waiter instead.
  Token slot_token = 0;
  // If a search for words has ended within the next lock's queue, it continues at this waiter.
  WaiterId waiter = 0;
};

// What all searches have in common.
struct Search {
  // The front sets it from the caller's identity. A search without it finds nothing.
  std::optional<Visibility> visibility = {};
  std::string only_namespace = {};  // Empty means all that are visible.
  std::uint32_t page_size = 0;      // 0 means 100.
  std::optional<Cursor> from = {};  // Not set for the first page.
  std::string contains = {};        // The words of a TextFilter.

  static const std::string* Subject() { return nullptr; }
  // This is null even for one namespace, because a search never goes to another region.
  static const std::string* Scope() { return nullptr; }
};

enum class LockOrder : std::uint8_t { kName, kAge, kQueueLength };
constexpr bool EnumInRange(LockOrder order) {
  return order <= LockOrder::kQueueLength;
}

struct SearchLocks : Search {
  static constexpr QueryFacts kFacts{
      .name = "search_locks", .at_agent = AtAgent::kRefuse, .in_namespace = false, .local = true};
  std::string prefix = {};
  std::string owner = {};
  std::string host = {};
  LockOrder order = LockOrder::kName;
  bool elections = false;
  std::uint64_t session_number = 0;
};

struct ListWaits : Search {
  static constexpr QueryFacts kFacts{
      .name = "list_waits", .at_agent = AtAgent::kRefuse, .in_namespace = false, .local = true};
  std::string host = {};
  std::uint64_t session_number = 0;
};

struct ListSessions : Search {
  static constexpr QueryFacts kFacts{
      .name = "list_sessions", .at_agent = AtAgent::kRefuse, .in_namespace = false, .local = true};
  std::string owner = {};
  bool agents = false;
  std::string fingerprint = {};
  std::uint64_t session_number = 0;
};

struct LockRow {
  std::string name_space;
  ResourceView lock;
  // The waiter in which `contains` has found the words that the name and the holder lack.
  std::optional<WaiterView> matching_waiter;
  std::vector<MetadataEntry> waiter_metadata;
};

struct WaitRow {
  std::string name_space;
  std::string resource;
  WaiterView waiter;
  std::vector<MetadataEntry> metadata;
  std::string holder_owner;
  std::uint32_t queue_length = 0;
  std::optional<SharingView> sharing = {};
};

struct SessionRow {
  std::string name_space;
  std::uint64_t number = 0;
  std::string fingerprint;  // The id itself is a capability, and stays in the core.
  std::string owner;
  std::string principal;
  Duration ttl{};
  Duration remaining{};
  std::uint32_t holds = 0;
  std::uint32_t waits = 0;
};

template <typename Row>
struct PageView {
  std::vector<Row> rows;
  std::optional<Cursor> next;  // Not set at the end of the list.
};

Status Check(const SearchLocks& query);
Status Check(const ListWaits& query);
Status Check(const ListSessions& query);

// The searches store nothing, so they work at every feature level.
struct InspectionMessages {
  static constexpr std::uint32_t kPart = 6;
  static constexpr std::uint32_t kFirstLevel = 0;
  using Commands = Tagged<>;
  using Outcomes = Tagged<>;
  using Queries = Tagged<Tag<1537, SearchLocks>, Tag<1538, ListWaits>, Tag<1539, ListSessions>>;
  using Views = Tagged<Tag<1537, PageView<LockRow>>, Tag<1538, PageView<WaitRow>>,
                       Tag<1539, PageView<SessionRow>>>;
  static const char* EventName(EventKind /*kind*/) { return nullptr; }
};

}  // namespace holdfast::core
