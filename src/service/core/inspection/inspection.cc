#include "service/core/inspection/inspection.h"

#include <algorithm>
#include <utility>

#include "service/core/inspection/search_scope.h"
#include "service/core/inspection/text_filter.h"
#include "service/core/limits.h"
#include "service/core/locks/process.h"

namespace holdfast::core {
namespace {

// Decides when a page ends.
class PageBudget {
 public:
  explicit PageBudget(const Search& search)
      : rows_left_(search.page_size == 0 ? 100 : search.page_size) {}

  // Counts an entry, `cost` times if it takes longer than usual to examine. Returns false if the
  // page must end before it.
  bool Examine(std::size_t cost = 1) {
    examined_ += cost;
    return !is_out_of_work();
  }
  bool is_out_of_work() const { return examined_ > examined_max_; }
  void LimitWork(std::size_t entries) { examined_max_ = entries; }
  // Counts a row with its fields that can be large. Returns false if the page is full without it.
  // A full page thus ends at a row that the caller may read, and not at whatever comes next.
  bool AddRow(std::size_t bytes, const std::vector<MetadataEntry>& metadata) {
    if (rows_left_ == 0 || bytes_ >= kBytesMax) {
      return false;
    }
    --rows_left_;
    bytes_ += bytes;
    for (const MetadataEntry& entry : metadata) {
      bytes_ += entry.key.size() + entry.value.size();
    }
    return true;
  }

 private:
  // This keeps a response well within the 4 MiB that gRPC clients accept.
  static constexpr std::size_t kBytesMax = std::size_t{512} << 10U;

  std::size_t rows_left_;
  std::size_t bytes_ = 0;
  std::size_t examined_ = 0;
  std::size_t examined_max_ = kEntriesExaminedMax;
};

bool ContainsText(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

bool PassesSessionFilters(const Session& session, const ListSessions& query) {
  return ContainsText(session.owner, query.owner) &&
         (!query.agents || session.owner.starts_with(kAgentOwnerPrefix)) &&
         (query.fingerprint.empty() || Fingerprint(session.id) == query.fingerprint);
}

// An empty host matches everything.
bool IsOnHost(const std::vector<MetadataEntry>& metadata, const std::string& host) {
  return host.empty() ||
         std::any_of(metadata.begin(), metadata.end(), [&](const MetadataEntry& entry) {
           return entry.value.starts_with(host) &&
                  ProcessIn(entry).value_or(Process{}).host == host;
         });
}

std::uint64_t FirstPosition(const Search& search) {
  return search.from.has_value() ? search.from->position : 0;
}

// Returns the words that are neither in the lock's name nor in its holder, which may be null.
TextFilter::Missing SearchNameAndHolder(TextFilter& filter, const Resource& resource,
                                        const Lease* holder) {
  const TextFilter::Missing missing = filter.SearchName(filter.all_words(), resource.name);
  return holder != nullptr ? filter.SearchClient(missing, holder->owner, holder->metadata)
                           : missing;
}

// Returns each resource that is held, waited for or in lock-delay once, in no particular order.
// The others, which may be far more, are only kept for their history.
std::vector<Slot> ListInUse(const Locks& locks) {
  const Holds& holds = locks.holds();
  std::vector<Slot> slots;
  for (Slot at = holds.by_age().first; at != kNoSlot; at = holds[at].by_age.next) {
    if (Holds::Oldest(locks.resources()[holds[at].resource]) == at) {
      slots.push_back(holds[at].resource);
    }
  }
  for (const Slot slot : holds.delayed()) {
    if (!locks.resources()[slot].held()) {
      slots.push_back(slot);
    }
  }
  for (const auto& [rank, slot] : locks.queues().by_rank()) {
    if (locks.resources()[slot].is_free()) {
      slots.push_back(slot);
    }
  }
  return slots;
}

}  // namespace

// Collects one page of locks.
class Inspection::LockScan {
 public:
  LockScan(const Inspection& parts, const Look& look, const SearchLocks& query,
           const SearchScope& scope)
      : sessions_(parts.sessions_),
        locks_(parts.locks_),
        resources_(locks_.resources()),
        holds_(locks_.holds()),
        queues_(locks_.queues()),
        look_(look),
        query_(query),
        scope_(scope),
        from_(query.from.value_or(Cursor{})),
        needs_holder_(query.order == LockOrder::kAge || query.elections || !query.owner.empty() ||
                      !query.host.empty()),
        filter_(query.contains),
        budget_(query) {}

  PageView<LockRow> Run() && {
    switch (query_.order) {
      case LockOrder::kName:
        page_.next = query_.elections ? WalkNames(holds_.elections()) : ByName();
        break;
      case LockOrder::kAge:
        page_.next = ByAge();
        break;
      case LockOrder::kQueueLength:
        page_.next = ByQueueLength();
        break;
    }
    if (page_.next.has_value()) {
      page_.next->waiter = next_waiter_;
    }
    return std::move(page_);
  }

 private:
  // A busy service has many idle resources with a history, and may have few that are in use. Once
  // the walk has taken as long as it would take to sort those, it sorts them instead.
  std::optional<Cursor> ByName() {
    // This counts some resources more than once.
    const std::size_t in_use = holds_.size() + holds_.delayed().size() + queues_.by_rank().size();
    if (in_use > kEntriesExaminedMax / 4) {
      return WalkNames(resources_.names().InUse());
    }
    budget_.LimitWork(in_use);
    const std::optional<Cursor> next = WalkNames(resources_.names().InUse());
    return next.has_value() && budget_.is_out_of_work() ? SortThoseInUse(*next) : next;
  }

  std::optional<Cursor> SortThoseInUse(const Cursor& from) {
    using Name = std::pair<std::string_view, std::string_view>;
    budget_.LimitWork(kEntriesExaminedMax);
    std::vector<std::pair<Name, Slot>> rest;
    for (const Slot slot : ListInUse(locks_)) {
      const Resource& resource = resources_[slot];
      if (scope_.Covers(resource) && (!needs_holder_ || resource.held())) {
        const Name name(scope_.NameOf(resource.name_space), resource.name);
        if (name >= Name(from.name_space, from.resource)) {
          rest.emplace_back(name, slot);
        }
      }
    }
    std::sort(rest.begin(), rest.end());
    for (const auto& [name, slot] : rest) {
      if (!Consider(resources_[slot])) {
        return Cursor{.name_space = std::string(name.first), .resource = std::string(name.second)};
      }
    }
    return std::nullopt;
  }

  // This walks only the covered ranges of names, because its cursor is a name.
  std::optional<Cursor> WalkNames(const ResourcesByName& index) {
    const auto& namespaces = scope_.namespaces();
    for (auto at = namespaces.lower_bound(from_.name_space); at != namespaces.end(); ++at) {
      const auto& [name_space, id] = *at;
      const std::string_view first =
          name_space == from_.name_space ? from_.resource : std::string_view();
      for (const std::string_view prefix : scope_.prefixes()) {
        if (prefix < first && !first.starts_with(prefix)) {
          continue;
        }
        if (const auto next = ScanRange(index, id, prefix, std::max(prefix, first))) {
          return Cursor{.name_space = std::string(name_space), .resource = std::string(*next)};
        }
      }
    }
    return std::nullopt;
  }

  // Returns the name at which the next page begins, if this one ends within the range.
  std::optional<std::string_view> ScanRange(const ResourcesByName& index, NamespaceId id,
                                            std::string_view prefix, std::string_view first) {
    if (!budget_.Examine()) {
      return first;
    }
    for (auto at = index.lower_bound(ResourceKeyView(id, first));
         at != index.end() && at->first.first == id &&
         (prefix.empty() || at->first.second.starts_with(prefix));
         ++at) {
      if (!budget_.Examine() || !Consider(resources_[at->second])) {
        return at->first.second;
      }
    }
    return std::nullopt;
  }

  // The locks of a session are linked in the order of their tokens too.
  std::optional<Cursor> ByAge() {
    const bool of_session = query_.session_number != 0;
    const Slot session = of_session ? sessions_.ByNumber(query_.session_number) : kNoSlot;
    if (of_session && session == kNoSlot) {
      return std::nullopt;
    }
    Slot at = FindStartByAge(session);
    while (at != kNoSlot) {
      const Lease& lease = holds_[at];
      const Resource& resource = resources_[lease.resource];
      // A lock is listed at its oldest lease, and for a session at each of that session's leases.
      const bool is_listed = lease.token >= from_.position && scope_.Covers(resource) &&
                             (of_session || Holds::Oldest(resource) == at);
      if (!budget_.Examine() || (is_listed && !Consider(resource, of_session ? at : kNoSlot))) {
        return Cursor{.position = std::max(from_.position, lease.token),
                      .slot = at,
                      .slot_token = lease.token};
      }
      at = (of_session ? lease.on_session : lease.by_age).next;
    }
    return std::nullopt;
  }

  // Returns a lease that is not behind the cursor, in the list of `session` or else in that of all.
  Slot FindStartByAge(Slot session) const {
    const auto token_at = [&](Slot slot) -> Token {
      return session == kNoSlot || holds_[slot].session == session ? holds_[slot].token : 0;
    };
    if (from_.slot_token != 0 && holds_.slab().IsValid(from_.slot) &&
        token_at(from_.slot) == from_.slot_token) {
      return from_.slot;
    }
    // The cursor's slot is of no use. Starting again at the oldest lock would never get through a
    // long list if a load balancer alternates between nodes, so a sample provides a closer start.
    constexpr std::size_t kSamples = kEntriesExaminedMax / 4;
    const SlotList& list = session == kNoSlot ? holds_.by_age() : sessions_.At(session).holds;
    Slot start = list.first;
    if (from_.position == 0 || list.size <= kSamples) {
      return start;
    }
    const std::size_t step = holds_.slab().slot_limit() / kSamples + 1;
    for (std::size_t at = 1 + from_.slot % step; at < holds_.slab().slot_limit(); at += step) {
      const auto slot = static_cast<Slot>(at);
      if (const Token token = token_at(slot); token <= from_.position && token > token_at(start)) {
        start = slot;
      }
    }
    return start;
  }

  std::optional<Cursor> ByQueueLength() {
    const auto& queues = queues_.by_rank();
    const QueueRank first{static_cast<std::uint32_t>(from_.position), from_.slot_token};
    for (auto at = query_.from.has_value() ? queues.lower_bound(first) : queues.begin();
         at != queues.end(); ++at) {
      const auto& [rank, slot] = *at;
      const Resource& resource = resources_[slot];
      if (!budget_.Examine() || (scope_.Covers(resource) && !Consider(resource))) {
        return Cursor{.position = rank.length, .slot = slot, .slot_token = rank.first_waiter};
      }
    }
    return std::nullopt;
  }

  bool PassesFilters(const Lease& lease) const {
    return ContainsText(lease.owner, query_.owner) && (!query_.elections || !lease.value.empty()) &&
           IsOnHost(lease.metadata, query_.host);
  }

  // Returns the holder that passes the filters and has most of the words, or null. Of several it
  // returns the oldest. Most resources of a long scan have none, so this copies nothing.
  const Lease* ChooseHolder(const Resource& resource, Slot only, std::size_t& examined) {
    if (const Slot single = only != kNoSlot ? only : resource.lease; single != kNoSlot) {
      return PassesFilters(holds_[single]) ? &holds_[single] : nullptr;
    }
    const Lease* best = nullptr;
    std::size_t fewest = TextFilter::kWordsMax + 1;
    const TextFilter::Missing words = filter_.SearchName(filter_.all_words(), resource.name);
    holds_.ForEachOf(resource, 0, [&](Slot slot) {
      const Lease& lease = holds_[slot];
      const std::size_t missing =
          PassesFilters(lease) ? filter_.SearchClient(words, lease.owner, lease.metadata).count()
                               : fewest;
      best = missing < fewest ? &lease : best;
      fewest = std::min(fewest, missing);
      ++examined;
      return fewest > 0;
    });
    examined += filter_.TakeCost();
    return best;
  }

  // The result of looking for the words of `contains` in one lock.
  struct TextMatch {
    enum class Kind : std::uint8_t { kFound, kNotFound, kOutOfWork };
    Kind kind = Kind::kFound;
    // The waiter that has the last words, or the next one to examine. It may be null.
    const Waiter* waiter = nullptr;
  };

  TextMatch FindWords(const Resource& resource, const Lease* holder) {
    const bool is_held = holder != nullptr && !holds_.IsOver(look_.floors, *holder, look_.as_of);
    const TextFilter::Missing missing =
        SearchNameAndHolder(filter_, resource, is_held ? holder : nullptr);
    if (!budget_.Examine(filter_.TakeCost())) {
      return {TextMatch::Kind::kOutOfWork};
    }
    if (missing.none()) {
      return {TextMatch::Kind::kFound};
    }
    for (Slot at = FirstWaiterToSearch(resource); at != kNoSlot;) {
      const Waiter& waiter = queues_[at];
      if (filter_.SearchClient(missing, waiter.owner, waiter.metadata).none()) {
        return {TextMatch::Kind::kFound, &waiter};
      }
      if (!budget_.Examine(1 + filter_.TakeCost())) {
        return {TextMatch::Kind::kOutOfWork, &waiter};
      }
      at = waiter.in_queue.next;
    }
    return {TextMatch::Kind::kNotFound};
  }

  // One queue may be too long for one page. If the cursor's waiter has left, its search restarts.
  Slot FirstWaiterToSearch(const Resource& resource) const {
    if (resource.queue == nullptr) {
      return kNoSlot;
    }
    const auto resumed = queues_.by_id().find(from_.waiter);
    const bool is_resumed = resumed != queues_.by_id().end() &&
                            &resources_[queues_[resumed->second].resource] == &resource;
    return is_resumed ? resumed->second : resource.queue->all.first;
  }

  // Adds a covered resource to the page if it matches. Returns false if the page ends before it.
  // If `only` is a lease, the other holders of the lock are left out.
  bool Consider(const Resource& resource, Slot only = kNoSlot) {
    std::size_t examined = 0;
    const Lease* holder = resource.held() ? ChooseHolder(resource, only, examined) : nullptr;
    TextMatch match{TextMatch::Kind::kNotFound};
    if (needs_holder_ ? holder != nullptr : resource.in_use()) {
      match = filter_.empty() ? TextMatch{} : FindWords(resource, holder);
    }
    const bool continues =
        match.kind == TextMatch::Kind::kNotFound ||
        (match.kind == TextMatch::Kind::kFound && Add(resource, holder, match.waiter));
    // A page cannot end among the holders of one lock, so they count against the next entry.
    budget_.Examine(examined);
    next_waiter_ = !continues && match.waiter != nullptr ? match.waiter->id : 0;
    return continues;
  }

  // Returns false if the resource does not fit.
  bool Add(const Resource& resource, const Lease* holder, const Waiter* matching_waiter) {
    ResourceView lock = locks_.ViewShort(look_.floors, resource, look_.as_of);
    // The lease or delay may have run out since the last batch.
    if (needs_holder_ ? lock.holder == nullptr
                      : lock.state == ResourceState::kFree && lock.queue_length == 0) {
      return true;
    }
    const bool fits =
        holder != nullptr
            ? budget_.AddRow(resource.name.size() + holder->value.size(), holder->metadata)
            : budget_.AddRow(resource.name.size(), {});
    if (!fits) {
      return false;
    }
    if (lock.holder != nullptr && holder != nullptr && lock.holder->token != holder->token) {
      *lock.holder = holds_.View(look_.floors, *holder, look_.as_of);
    }
    LockRow& row = page_.rows.emplace_back();
    row.name_space = scope_.NameOf(resource.name_space);
    row.lock = std::move(lock);
    if (matching_waiter != nullptr) {
      row.matching_waiter = queues_.View(*matching_waiter, look_.as_of);
      row.waiter_metadata = matching_waiter->metadata;
    }
    return true;
  }

  const Sessions& sessions_;
  const Locks& locks_;
  const Resources& resources_;
  const Holds& holds_;
  const WaitQueues& queues_;
  const Look& look_;
  const SearchLocks& query_;
  const SearchScope& scope_;
  const Cursor from_;
  const bool needs_holder_;
  TextFilter filter_;
  PageBudget budget_;
  WaiterId next_waiter_ = 0;  // For the cursor, if the page ends within a queue.
  PageView<LockRow> page_;
};

View Inspection::Answer(const Look& look, const SearchLocks& query) const {
  const SearchScope scope(namespaces_, query, query.prefix);
  if (scope.lacks_namespace()) {
    return NoSuchNamespace{};
  }
  return LockScan(*this, look, query, scope).Run();
}

// Waiter ids rise, so the lowest id has waited longest.
View Inspection::Answer(const Look& look, const ListWaits& query) const {
  const SearchScope scope(namespaces_, query, {});
  if (scope.lacks_namespace()) {
    return NoSuchNamespace{};
  }
  const WaitQueues& queues = locks_.queues();
  PageView<WaitRow> page;
  TextFilter filter(query.contains);
  PageBudget budget(query);
  for (auto at = queues.by_id().lower_bound(FirstPosition(query)); at != queues.by_id().end();
       ++at) {
    const Waiter& waiter = queues[at->second];
    const Resource& resource = locks_.resources()[waiter.resource];
    const Lease* holder = resource.held() ? &locks_.holds()[Holds::Oldest(resource)] : nullptr;
    const bool is_of_session =
        query.session_number == 0 ||
        (waiter.session != kNoSlot && sessions_.At(waiter.session).number == query.session_number);
    const bool matches = is_of_session && scope.Covers(resource) &&
                         IsOnHost(waiter.metadata, query.host) &&
                         filter
                             .SearchClient(SearchNameAndHolder(filter, resource, holder),
                                           waiter.owner, waiter.metadata)
                             .none();
    if (!budget.Examine(1 + filter.TakeCost()) ||
        (matches && !budget.AddRow(resource.name.size(), waiter.metadata))) {
      page.next = Cursor{.position = at->first};
      break;
    }
    if (matches) {
      page.rows.push_back({std::string(scope.NameOf(resource.name_space)), resource.name,
                           queues.View(waiter, look.as_of), waiter.metadata,
                           holder != nullptr ? holder->owner : std::string(),
                           resource.queue->all.size});
      if (resource.shared != nullptr) {
        page.rows.back().sharing = resource.shared->View();
      }
    }
  }
  return page;
}

View Inspection::Answer(const Look& look, const ListSessions& query) const {
  // A fingerprint is a SHA-256 digest, which takes much longer than a comparison.
  const std::size_t cost = query.fingerprint.empty() ? 1 : 10;
  const SearchScope scope(namespaces_, query, {});
  if (scope.lacks_namespace()) {
    return NoSuchNamespace{};
  }
  // A session has no name that an `allow` list could match, and its counts cover all its locks.
  const std::string* only_principal =
      query.visibility.has_value() && !query.visibility->prefixes.empty()
          ? &query.visibility->principal
          : nullptr;
  PageView<SessionRow> page;
  TextFilter filter(query.contains);
  PageBudget budget(query);
  const auto& sessions = sessions_.by_number();
  for (auto at = sessions.lower_bound(std::max(FirstPosition(query), query.session_number));
       at != sessions.end() && (query.session_number == 0 || at->first == query.session_number);
       ++at) {
    const Session& session = sessions_.At(at->second);
    const Tenant& tenant = namespaces_.TenantAt(session.tenant);
    const bool matches = !Sessions::IsOver(look.floors, session, look.as_of) &&
                         scope.Covers(tenant.name_space) &&
                         (only_principal == nullptr || tenant.principal == *only_principal) &&
                         PassesSessionFilters(session, query) &&
                         filter.SearchClient(filter.all_words(), session.owner, {}).none();
    if (!budget.Examine(cost + filter.TakeCost()) || (matches && !budget.AddRow(0, {}))) {
      page.next = Cursor{.position = at->first};
      break;
    }
    if (matches) {
      page.rows.push_back({std::string(scope.NameOf(tenant.name_space)), session.number,
                           Fingerprint(session.id), session.owner, tenant.principal, session.ttl,
                           Sessions::End(look.floors, session) - look.as_of, session.holds.size,
                           session.waits.size});
    }
  }
  return page;
}

}  // namespace holdfast::core
