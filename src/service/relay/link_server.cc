#include "service/relay/link_server.h"

#include <algorithm>
#include <optional>

#include <fmt/core.h>

#include "common/base/errors.h"
#include "common/base/sha1.h"
#include "service/core/validate.h"
#include "service/rights/rights.h"

namespace holdfast::relay {
namespace {

constexpr AskId kOfHello = 0;
constexpr std::size_t kTakeAll = engine::WatchHub::kBufferMax + 1;

template <typename... Body>
bool IsOneOf(const engine::Request& request) {
  return ((Asked<Body>(request) != nullptr) || ...);
}

template <typename... Body>
bool IsOneOf(const engine::Request& request, core::Types<Body...> /*bodies*/) {
  return IsOneOf<Body...>(request);
}

// Quota and regions need the node that the client talks to, so agents do not pass them on.
bool GoesThroughAgents(const engine::Request& request) {
  using NeedsNode = core::Joined<core::QuotaMessages::Commands, core::QuotaMessages::Queries,
                                 core::DomainMessages::Commands, core::DomainMessages::Queries>;
  const auto* command = std::get_if<core::Command>(&request);
  return (command == nullptr || !core::FactsOf(*command).engine_only) &&
         !IsOneOf(request, NeedsNode{});
}

// Whether the namespace is that of one of the Redis databases 0 to 15.
bool IsRedisDatabase(std::string_view name) {
  constexpr std::string_view kPrefix = "redis-";
  if (!name.starts_with(kPrefix)) {
    return name == "default";
  }
  const std::string_view number = name.substr(kPrefix.size());
  return number.size() == 1 ? number >= "1" && number <= "9"
                            : number.size() == 2 && number >= "10" && number <= "15";
}

void Veil(const std::unique_ptr<core::HolderView>& holder) {
  if (holder != nullptr) {
    holder->lease_id = Veiled(holder->lease_id);
    holder->session = Veiled(holder->session);
  }
}

// Wherever a core::HolderView can be.
void VeilHolders(engine::Reply& reply) {
  if (const auto* refused = Outcome<core::Refused>(reply)) {
    Veil(refused->holder);
  } else if (const auto* broken = Outcome<core::Broken>(reply)) {
    Veil(broken->holder);
  } else if (const auto* resource = View<core::ResourceView>(reply)) {
    Veil(resource->holder);
  } else if (const auto* list = View<core::ListView>(reply)) {
    for (const core::ResourceView& item : list->items) {
      Veil(item.holder);
    }
  }
}

// The fronts of a server filter such a list themselves, but those of an agent do not know the
// caller. Any view that has a list called `namespaces` is filtered.
template <typename AnyView>
void HideOtherNamespaces(const auth::Caller& caller, AnyView& view) {
  if constexpr (requires { view.namespaces; }) {
    std::erase_if(view.namespaces,
                  [&](const auto& one) { return !auth::MayUse(caller, one.name); });
  }
}

}  // namespace

ServiceEnd::~ServiceEnd() {
  for (const auto& [name_space, revocations] : revocations_) {
    setting_.hub->Unsubscribe(revocations.watch);
  }
  for (const auto& [name_space, watch] : feeds_) {
    setting_.hub->Unsubscribe(watch);
  }
}

Status ServiceEnd::OnFrame(std::string_view frame, BootTime now) {
  const Result<Up> up = DecodeUp(frame);
  if (!up.ok()) {
    return up.error();
  }
  if (up->hello.has_value() && agents_level_ == 0) {
    OnHello(*up->hello);
    return {};
  }
  const auto is_sound = [](const Follow& one) {
    return core::ValidateNamespace(one.name_space).ok();
  };
  if (up->follows.size() > kNamespacesMax ||
      !std::all_of(up->follows.begin(), up->follows.end(), is_sound)) {
    return CorruptError("an agent follows too much, or what is no namespace");
  }
  if (!welcome_ || up->hello.has_value()) {
    return CorruptError("an agent says hello once, and waits for the answer");
  }
  for (const std::string& name_space : up->unfollows) {
    EndFeed(name_space);
  }
  for (const Follow& follow : up->follows) {
    BeginFeed(follow);
  }
  for (const Ask& ask : up->asks) {
    if (const Status taken = Take(ask, now); !taken.ok()) {
      return taken;
    }
  }
  for (const AskId id : up->abandoned) {
    if (open_.erase(id) > 0 && held_.erase(id) == 0) {
      abandoned_.push_back(id);
    }
  }
  return {};
}

void ServiceEnd::OnHello(const Hello& hello) {
  agents_level_ = std::max<std::uint32_t>(hello.level, 1);
  if (hello.version == kVersion) {
    // Its answer also shows that this node reaches the log.
    proposals_.push_back({kOfHello, core::Query(core::GetCounts{})});
    return;
  }
  const bool older = hello.version < kVersion;
  down_.turned_away = {ErrorCode::kUnsupported,
                       fmt::format("the agent is {} than the service, and they do not understand "
                                   "each other: upgrade the {}",
                                   older ? "older" : "newer", older ? "agent" : "service"),
                       {},
                       {}};
}

void ServiceEnd::Greet(const engine::Reply& counts) {
  const auto* view = View<core::CountsView>(counts);
  if (view == nullptr) {
    const Error* error = std::get_if<Error>(&counts.answer);
    down_.turned_away = {
        ErrorCode::kUnavailable, error != nullptr ? error->message : "it has no state", {}, {}};
  } else if (view->feature_level > agents_level_) {
    down_.turned_away = {ErrorCode::kUnsupported,
                         fmt::format("the agent is older than the service, which is at feature "
                                     "level {}; the agent knows {}: upgrade the agent",
                                     view->feature_level, agents_level_),
                         {},
                         {}};
  } else {
    welcome_ = true;
    down_.welcome = {setting_.caller.principal, setting_.cluster(), setting_.caller};
  }
}

Status ServiceEnd::Take(const Ask& ask, BootTime now) {
  if (ask.id == kOfHello || !open_.try_emplace(ask.id).second) {
    return CorruptError("an agent uses the id of an ask that is open");
  }
  Result<engine::Request> request = Admit(ask);
  if (!request.ok()) {
    Tell(ask.id, {.answer = request.error()});
  } else if (Asked<core::KeepAlive>(*request) != nullptr && ask.hold > Duration{} &&
             held_.size() < kNamespacesMax) {
    Hold(ask.id, std::get<core::Command>(std::move(*request)), ask.hold, now);
  } else {
    if (IsOneOf<core::List>(*request)) {
      lists_.insert(ask.id);
    } else if (IsOneOf<core::ChangeKeys>(*request)) {
      open_[ask.id].database = std::get<core::Command>(*request).name_space;
    }
    proposals_.push_back({ask.id, std::move(*request)});
  }
  return {};
}

Result<engine::Request> ServiceEnd::Admit(const Ask& ask) {
  if (open_.size() > kOpenMax) {
    return OverloadedError("too many requests of one agent are open");
  }
  Result<engine::Request> request = RequestOf(ask);
  if (!request.ok()) {
    return request;
  }
  if (!GoesThroughAgents(*request)) {
    return Error{ErrorCode::kUnsupported,
                 "an agent does not pass this on: ask a node of the service",
                 "endpoints",
                 {}};
  }
  if (auto* command = std::get_if<core::Command>(&*request)) {
    command->principal = setting_.caller.principal;
    command->domain_epoch = 0;
  }
  if (const auto* keep = Asked<core::KeepScript>(*request);
      keep != nullptr && keep->sha1 != Sha1Hex(keep->text)) {
    return InvalidArgument("sha1", "that of the script", "the script has another digest");
  }
  if (IsOneOf<core::List>(*request) && lists_.size() >= kListsMax) {
    return OverloadedError("too many lists of one agent are on their way");
  }
  Status status = std::visit([](const auto& any) { return core::Validate(any); }, *request);
  if (status.ok() && !CreatesMissingDatabase(*request)) {
    status = setting_.permit(*request);
  }
  return status.ok() ? std::move(request) : status.error();
}

// The first lock in a Redis database creates its namespace, without an administrator. At a server
// the front does that when a permitted change of keys finds the namespace missing. An agent may do
// it once for each such change, and only with the default policy.
bool ServiceEnd::CreatesMissingDatabase(const engine::Request& request) {
  const auto* change = Asked<core::ChangeNamespace>(request);
  if (change == nullptr || change->verb != core::NamespaceVerb::kCreate ||
      core::Patched({}, change->patch) != core::Policy{}) {
    return false;
  }
  const auto missing = missing_databases_.find(change->name);
  if (missing == missing_databases_.end()) {
    return false;
  }
  if (--missing->second == 0) {
    missing_databases_.erase(missing);
  }
  return true;
}

void ServiceEnd::Hold(AskId id, core::Command&& keep_alive, Duration hold, BootTime now) {
  const std::string& name_space = keep_alive.name_space;
  if (!revocations_.contains(name_space) && revocations_.size() < kNamespacesMax) {
    // Refused for a domain of another region: then it is answered at its time only.
    const auto watch = setting_.hub->Subscribe(
        {.name_space = name_space, .prefix = {}, .revocations = true}, 0, setting_.wake);
    if (watch.id != 0) {
      revocations_[name_space].watch = watch.id;
    }
  }
  held_[id] = {std::move(keep_alive), now, now + std::min(hold, kHoldMax)};
}

void ServiceEnd::ListenForRevocations() {
  for (auto at = revocations_.begin(); at != revocations_.end();) {
    Revocations& revocations = at->second;
    const auto items = setting_.hub->Take(revocations.watch, kTakeAll);
    for (const engine::WatchItem& item : items) {
      const auto* seen = std::get_if<engine::WatchedEvent>(&item);
      if (seen == nullptr) {
        revocations.news = true;
      } else if (seen->event->principal == setting_.caller.principal) {
        revocations.news = true;
        if (revocations.tokens.size() < kTakeAll) {
          revocations.tokens.push_back(seen->event->token);
        }
      }
    }
    if (engine::EndOf(items) == nullptr) {
      ++at;
      continue;
    }
    setting_.hub->Unsubscribe(revocations.watch);
    for (auto& [id, held] : held_) {
      held.until = held.keep_alive.name_space == at->first ? held.since : held.until;
    }
    at = revocations_.erase(at);
  }
}

void ServiceEnd::Advance(BootTime now) {
  ListenForRevocations();
  for (auto at = held_.begin(); at != held_.end();) {
    auto& [id, held] = *at;
    const auto revocations = revocations_.find(held.keep_alive.name_space);
    const bool news =
        revocations != revocations_.end() && std::exchange(revocations->second.news, false);
    if (!news && now < held.until) {
      ++at;
      continue;
    }
    open_[id] = {now - held.since,
                 news ? std::exchange(revocations->second.tokens, {}) : std::vector<core::Token>()};
    proposals_.push_back({id, std::move(held.keep_alive)});
    at = held_.erase(at);
  }
}

BootTime ServiceEnd::NextWake() const {
  BootTime wake = BootTime::max();
  for (const auto& [id, held] : held_) {
    wake = std::min(wake, held.until);
  }
  return wake;
}

void ServiceEnd::OnReply(AskId id, engine::Reply&& reply) {
  if (id == kOfHello) {
    return Greet(reply);
  }
  if (const auto* error = std::get_if<Error>(&reply.answer);
      error != nullptr && error->code == ErrorCode::kNotFound) {
    if (const auto open = open_.find(id);
        open != open_.end() && IsRedisDatabase(open->second.database)) {
      ++missing_databases_[open->second.database];
    }
  }
  VeilHolders(reply);
  if (auto* view = std::get_if<core::View>(&reply.answer)) {
    std::visit([this](auto& any) { HideOtherNamespaces(setting_.caller, any); }, *view);
  }
  Tell(id, reply);
}

void ServiceEnd::Tell(AskId id, const engine::Reply& reply) {
  const auto open = open_.find(id);
  if (open == open_.end()) {
    return;  // abandoned meanwhile
  }
  Answer& answer = down_.answers.emplace_back(AnswerOf(id, reply));
  answer.held = open->second.held;
  answer.revoked = std::move(open->second.revoked);
  unsent_bytes_ += sizeof answer + answer.answer.size();
  open_.erase(open);
}

void ServiceEnd::BeginFeed(const Follow& follow) {
  EndFeed(follow.name_space);
  engine::WatchHub::Subscription watch;
  if (!auth::MayUse(setting_.caller, follow.name_space)) {
    watch.refusal = {ErrorCode::kPermissionDenied,
                     setting_.caller.principal + " may not use the namespace " + follow.name_space,
                     "namespace",
                     {}};
  } else if (feeds_.size() >= kNamespacesMax) {
    watch.refusal = {ErrorCode::kOverloaded, "one agent follows too many namespaces", {}, {}};
  } else {
    watch = setting_.hub->Subscribe({follow.name_space, {}}, follow.after, setting_.wake);
  }
  Fed fed{.name_space = follow.name_space, .index = watch.started_at, .events = {}, .end = {}};
  if (watch.id == 0) {
    fed.end = watch.refusal;
  } else {
    feeds_[follow.name_space] = watch.id;
  }
  if (watch.id == 0 || follow.after == 0) {
    unsent_bytes_ += sizeof fed + 2 * follow.name_space.size();
    down_.fed.push_back(std::move(fed));
  }
}

void ServiceEnd::EndFeed(const std::string& name_space) {
  if (const auto feed = feeds_.find(name_space); feed != feeds_.end()) {
    setting_.hub->Unsubscribe(feed->second);
    feeds_.erase(feed);
  }
}

void ServiceEnd::Feed(const std::string& name_space, const engine::WatchItem& item) {
  if (const auto* gap = std::get_if<engine::WatchGap>(&item)) {
    down_.fed.push_back({name_space,
                         gap->index,
                         {},
                         {},
                         gap->end != nullptr ? std::optional(*gap->end) : std::nullopt});
    return;
  }
  const auto& seen = std::get<engine::WatchedEvent>(item);
  if (!auth::CheckResource(setting_.caller, seen.event->resource, /*changes=*/false).ok()) {
    return;
  }
  const Fed* last = down_.fed.empty() ? nullptr : &down_.fed.back();
  if (last == nullptr || last->events.empty() || last->index != seen.index ||
      last->name_space != name_space) {
    down_.fed.push_back({name_space, seen.index, seen.at, {}, {}});
  }
  down_.fed.back().events.push_back(*seen.event);
}

std::string ServiceEnd::TakeFrame() {
  std::vector<std::string> ended;
  for (const auto& [name_space, watch] : feeds_) {
    // All at once, so that no batch is cut in two by a link that breaks.
    const auto items = setting_.hub->Take(watch, kTakeAll);
    for (const engine::WatchItem& item : items) {
      Feed(name_space, item);
    }
    if (engine::EndOf(items) != nullptr) {
      ended.push_back(name_space);
    }
  }
  for (const std::string& name_space : ended) {
    EndFeed(name_space);
  }
  unsent_bytes_ = 0;
  std::erase_if(lists_, [this](AskId id) { return !open_.contains(id); });
  return Encode(std::exchange(down_, {}));
}

}  // namespace holdfast::relay
