// Serves one link of an agent at a node: the handshake, requests, held keepalives and events.
#include "service/relay/link_server.h"

#include <algorithm>
#include <optional>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/sha1.h"
#include "common/base/status_macros.h"
#include "service/core/validate.h"
#include "service/rights/rights.h"

namespace holdfast::relay {
namespace {

// The tag of the query with which the node completes the handshake.
constexpr MessageId kHandshakeTag = 0;
constexpr std::size_t kTakeAll = engine::WatchHub::kBufferMax + 1;

template <typename... Body>
bool IsOneOf(const engine::Request& request) {
  return ((RequestAs<Body>(request) != nullptr) || ...);
}

// After a restart, an agent asks for each of its shared holds at once, with a page of one holder.
bool IsList(const engine::Request& request) {
  const auto* holders = RequestAs<core::ListHolders>(request);
  return IsOneOf<core::List, core::ListRuns>(request) ||
         (holders != nullptr && holders->page_size != 1);
}

bool IsAllowedThroughAgents(const engine::Request& request) {
  const core::AtAgent route =
      std::visit([](const auto& any) { return core::FactsOf(any).at_agent; }, request);
  return route == core::AtAgent::kForward || route == core::AtAgent::kHandle;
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

void MaskIds(core::HolderView& holder) {
  holder.lease_id = Veiled(holder.lease_id);
  holder.session = Veiled(holder.session);
}

// Hides the lease and session ids of holders, in any outcome or view that has such members.
template <typename Message>
void MaskIdsIn(Message& message) {
  if constexpr (requires { MaskIds(*message.holder); }) {
    if (message.holder != nullptr) {
      MaskIds(*message.holder);
    }
  }
  if constexpr (requires { MaskIds(message.holders.front()); }) {
    for (core::HolderView& holder : message.holders) {
      MaskIds(holder);
    }
  }
  if constexpr (std::is_same_v<Message, core::ListView>) {
    for (core::ResourceView& item : message.items) {
      MaskIdsIn(item);
    }
  }
}

void MaskHolderIds(engine::Reply& reply) {
  const auto mask = [](auto& message) { MaskIdsIn(message); };
  if (auto* outcome = std::get_if<core::Outcome>(&reply.answer)) {
    std::visit(mask, *outcome);
  } else if (auto* view = std::get_if<core::View>(&reply.answer)) {
    std::visit(mask, *view);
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

LinkServer::LinkServer(Options options) : options_(std::move(options)) {
  HF_CHECK(options_.hub != nullptr && options_.cluster && options_.permit && options_.wake,
           "every option of a link server is set");
}

LinkServer::~LinkServer() {
  for (const auto& [name_space, revocations] : revocations_) {
    options_.hub->Unsubscribe(revocations.watch);
  }
  for (const auto& [name_space, watch] : subscriptions_) {
    options_.hub->Unsubscribe(watch);
  }
}

Status LinkServer::OnFrame(std::string_view bytes, BootTime now) {
  const Result<AgentFrame> frame = DecodeAgentFrame(bytes);
  if (!frame.ok()) {
    return frame.error();
  }
  if (frame->hello.has_value() && agent_level_ == 0) {
    OnHello(*frame->hello);
    return {};
  }
  const auto is_valid = [](const Subscribe& one) {
    return core::ValidateNamespace(one.name_space).ok();
  };
  if (frame->subscribes.size() > kNamespacesMax ||
      !std::all_of(frame->subscribes.begin(), frame->subscribes.end(), is_valid)) {
    return CorruptError("an agent subscribes to too many namespaces, or to an invalid name");
  }
  if (!welcomed_ || frame->hello.has_value()) {
    return CorruptError("an agent must send one hello and then wait for the welcome");
  }
  for (const std::string& name_space : frame->unsubscribes) {
    EndSubscription(name_space);
  }
  for (const Subscribe& subscribe : frame->subscribes) {
    StartSubscription(subscribe);
  }
  for (const RequestMessage& message : frame->requests) {
    if (const Status status = OnRequest(message, now); !status.ok()) {
      return status;
    }
  }
  for (const MessageId id : frame->abandoned) {
    if (open_.erase(id) > 0 && held_.erase(id) == 0) {
      abandoned_.push_back(id);
    }
  }
  return {};
}

void LinkServer::OnHello(const Hello& hello) {
  HF_CHECK(agent_level_ == 0, "only the first hello of a link is handled");
  agent_level_ = std::max<std::uint32_t>(hello.level, 1);
  if (hello.level < core::kFeatureLevelMin) {
    unsent_.rejection =
        UnsupportedError(fmt::format("the agent of identity {} runs a release older than {}, which "
                                     "this server does not support: upgrade the agent",
                                     options_.caller.principal, core::kOldestPeerRelease));
    return;
  }
  if (hello.version == kVersion) {
    // The reply shows that this node can reach the log.
    proposals_.push_back({kHandshakeTag, core::Query(core::GetCounts{})});
    return;
  }
  const bool older = hello.version < kVersion;
  unsent_.rejection = UnsupportedError(fmt::format(
      "the agent is {} than the service, and their protocols are incompatible: upgrade the {}",
      older ? "older" : "newer", older ? "agent" : "service"));
}

void LinkServer::FinishHandshake(const engine::Reply& counts) {
  HF_CHECK(agent_level_ != 0 && !welcomed_, "the handshake finishes once, after the hello");
  const auto* view = ViewAs<core::CountsView>(counts);
  if (view == nullptr) {
    const Error* error = std::get_if<Error>(&counts.answer);
    unsent_.rejection =
        UnavailableError(error != nullptr ? error->message : "the node has not loaded its state");
  } else {
    welcomed_ = true;
    unsent_.welcome = {options_.caller.principal, options_.cluster(), options_.caller,
                       core::kFeatureLevelMax};
  }
}

Status LinkServer::OnRequest(const RequestMessage& message, BootTime now) {
  HF_CHECK(welcomed_, "requests are taken only after the handshake");
  if (message.id == kHandshakeTag || !open_.try_emplace(message.id).second) {
    return CorruptError("an agent reuses the id of an open request");
  }
  Result<engine::Request> request = Admit(message);
  if (!request.ok()) {
    Respond(message.id, {.answer = request.error()});
  } else if (RequestAs<core::KeepAlive>(*request) != nullptr && message.hold > Duration{} &&
             held_.size() < kNamespacesMax) {
    HoldKeepAlive(message.id, std::get<core::Command>(std::move(*request)), message.hold, now);
  } else {
    if (IsList(*request)) {
      lists_.insert(message.id);
    } else if (IsOneOf<core::ChangeKeys>(*request)) {
      open_[message.id].database = std::get<core::Command>(*request).name_space;
    }
    proposals_.push_back({message.id, std::move(*request)});
  }
  return {};
}

// Decodes, validates and authorizes a request. An error is the response to that request.
Result<engine::Request> LinkServer::Admit(const RequestMessage& message) {
  if (open_.size() > kOpenRequestsMax) {
    return OverloadedError("this agent has too many pending requests");
  }
  HF_ASSIGN_OR_RETURN(engine::Request request, UnpackRequest(message));
  if (!IsAllowedThroughAgents(request)) {
    return Error{ErrorCode::kUnsupported,
                 "an agent does not forward this request: send it to a Holdfast server",
                 "endpoints",
                 {}};
  }
  if (auto* command = std::get_if<core::Command>(&request)) {
    command->principal = options_.caller.principal;
    command->domain_epoch = 0;
  }
  if (const auto* keep = RequestAs<core::KeepScript>(request);
      keep != nullptr && keep->sha1 != Sha1Hex(keep->text)) {
    return InvalidArgument("sha1", "the SHA-1 digest of the script",
                           "sha1 does not match the script");
  }
  if (IsList(request) && lists_.size() >= kListsMax) {
    return OverloadedError("this agent has too many pending list requests");
  }
  auth::NarrowScan(options_.caller, request);
  HF_RETURN_IF_ERROR(std::visit([](const auto& any) { return core::Validate(any); }, request));
  if (!CreatesMissingDatabase(request)) {
    HF_RETURN_IF_ERROR(options_.permit(request));
  }
  return request;
}

// The first lock in a Redis database creates its namespace, without an administrator. At a server
// the front does that when a permitted change of keys finds the namespace missing. An agent may do
// it once for each such change, and only with the default policy.
bool LinkServer::CreatesMissingDatabase(const engine::Request& request) {
  const auto* change = RequestAs<core::ChangeNamespace>(request);
  if (change == nullptr || change->verb != core::NamespaceVerb::kCreate ||
      core::Patched({}, change->patch) != core::Policy{}) {
    return false;
  }
  const auto missing = missing_databases_.find(change->name);
  if (missing == missing_databases_.end()) {
    return false;
  }
  HF_CHECK(missing->second > 0, "a database whose count reaches 0 is erased");
  if (--missing->second == 0) {
    missing_databases_.erase(missing);
  }
  return true;
}

void LinkServer::HoldKeepAlive(MessageId id, core::Command&& keep_alive, Duration hold,
                               BootTime now) {
  HF_CHECK(std::holds_alternative<core::KeepAlive>(keep_alive.body), "only keepalives are held");
  HF_CHECK(keep_alive.principal == options_.caller.principal,
           "a held keepalive runs under the principal of its link");
  const std::string& name_space = keep_alive.name_space;
  if (!revocations_.contains(name_space) && revocations_.size() < kNamespacesMax) {
    // The hub refuses a namespace whose domain is in another region. The keepalive is then held for
    // its full time.
    const auto watch = options_.hub->Subscribe(
        {.name_space = name_space, .prefix = {}, .revocations = true}, 0, options_.wake);
    if (watch.id != 0) {
      revocations_[name_space].watch = watch.id;
    }
  }
  held_[id] = {std::move(keep_alive), now, now + std::min(hold, kKeepAliveHoldMax)};
}

void LinkServer::CollectRevocations() {
  for (auto at = revocations_.begin(); at != revocations_.end();) {
    Revocations& revocations = at->second;
    const auto items = options_.hub->Take(revocations.watch, kTakeAll);
    for (const engine::WatchItem& item : items) {
      const auto* seen = std::get_if<engine::WatchedEvent>(&item);
      if (seen == nullptr) {
        revocations.pending = true;  // A gap may hide a revocation.
      } else if (seen->event->principal == options_.caller.principal) {
        revocations.pending = true;
        if (revocations.tokens.size() < kTakeAll) {
          revocations.tokens.push_back(seen->event->token);
        }
      }
    }
    if (engine::EndOf(items) == nullptr) {
      ++at;
      continue;
    }
    // The watch has ended, so the keepalives of this namespace are due at once.
    options_.hub->Unsubscribe(revocations.watch);
    for (auto& [id, held] : held_) {
      held.until = held.keep_alive.name_space == at->first ? held.since : held.until;
    }
    at = revocations_.erase(at);
  }
}

void LinkServer::Advance(BootTime now) {
  CollectRevocations();
  for (auto at = held_.begin(); at != held_.end();) {
    auto& [id, held] = *at;
    const auto revocations = revocations_.find(held.keep_alive.name_space);
    const bool has_revocations =
        revocations != revocations_.end() && std::exchange(revocations->second.pending, false);
    if (!has_revocations && now < held.until) {
      ++at;
      continue;
    }
    open_[id] = {now - held.since, has_revocations ? std::exchange(revocations->second.tokens, {})
                                                   : std::vector<core::Token>()};
    proposals_.push_back({id, std::move(held.keep_alive)});
    at = held_.erase(at);
  }
}

BootTime LinkServer::NextWake() const {
  BootTime wake = BootTime::max();
  for (const auto& [id, held] : held_) {
    wake = std::min(wake, held.until);
  }
  return wake;
}

void LinkServer::OnReply(MessageId id, engine::Reply&& reply) {
  if (id == kHandshakeTag) {
    return FinishHandshake(reply);
  }
  if (const auto* error = std::get_if<Error>(&reply.answer);
      error != nullptr && error->code == ErrorCode::kNotFound) {
    if (const auto open = open_.find(id);
        open != open_.end() && IsRedisDatabase(open->second.database)) {
      ++missing_databases_[open->second.database];
    }
  }
  MaskHolderIds(reply);
  if (auto* view = std::get_if<core::View>(&reply.answer)) {
    std::visit([this](auto& any) { HideOtherNamespaces(options_.caller, any); }, *view);
  }
  Respond(id, reply);
}

void LinkServer::Respond(MessageId id, const engine::Reply& reply) {
  const auto open = open_.find(id);
  if (open == open_.end()) {
    return;  // The agent has abandoned the request in the meantime.
  }
  ResponseMessage& response = unsent_.responses.emplace_back(PackReply(id, reply, agent_level_));
  response.held = open->second.held;
  response.revoked = std::move(open->second.revoked);
  unsent_bytes_ += sizeof response + response.answer.size();
  open_.erase(open);
}

void LinkServer::StartSubscription(const Subscribe& subscribe) {
  EndSubscription(subscribe.name_space);
  engine::WatchHub::Subscription watch;
  if (!auth::MayUse(options_.caller, subscribe.name_space)) {
    watch.refusal = {
        ErrorCode::kPermissionDenied,
        options_.caller.principal + " may not use the namespace " + subscribe.name_space,
        "namespace",
        {}};
  } else if (subscriptions_.size() >= kNamespacesMax) {
    watch.refusal = OverloadedError("this agent subscribes to too many namespaces");
  } else {
    watch = options_.hub->Subscribe(
        {.name_space = subscribe.name_space, .prefix = {}, .topic = engine::WatchTopic::kBoth},
        subscribe.after, options_.wake);
  }
  EventBatch batch{
      .name_space = subscribe.name_space, .index = watch.started_at, .events = {}, .end = {}};
  if (watch.id == 0) {
    batch.end = watch.refusal;
  } else {
    const bool is_new = subscriptions_.emplace(subscribe.name_space, watch.id).second;
    HF_CHECK(is_new, "a link has at most one subscription for each namespace");
  }
  if (watch.id == 0 || subscribe.after == 0) {
    unsent_bytes_ += sizeof batch + 2 * subscribe.name_space.size();
    unsent_.event_batches.push_back(std::move(batch));
  }
}

void LinkServer::EndSubscription(const std::string& name_space) {
  if (const auto feed = subscriptions_.find(name_space); feed != subscriptions_.end()) {
    options_.hub->Unsubscribe(feed->second);
    subscriptions_.erase(feed);
  }
}

void LinkServer::QueueEvent(const std::string& name_space, const engine::WatchItem& item) {
  if (const auto* gap = std::get_if<engine::WatchGap>(&item)) {
    unsent_.event_batches.push_back(
        {name_space,
         gap->index,
         {},
         {},
         gap->end != nullptr ? std::optional(*gap->end) : std::nullopt});
    return;
  }
  const auto& seen = std::get<engine::WatchedEvent>(item);
  if (!auth::MaySee(options_.caller, *seen.event)) {
    return;
  }
  const EventBatch* last = unsent_.event_batches.empty() ? nullptr : &unsent_.event_batches.back();
  if (last == nullptr || last->events.empty() || last->index != seen.index ||
      last->name_space != name_space) {
    unsent_.event_batches.push_back({name_space, seen.index, seen.at, {}, {}});
  }
  unsent_.event_batches.back().events.push_back(*seen.event);
}

std::string LinkServer::TakeFrame() {
  std::vector<std::string> ended;
  for (const auto& [name_space, watch] : subscriptions_) {
    // This takes everything at once, so that a broken link cannot split the events of a log
    // position.
    const auto items = options_.hub->Take(watch, kTakeAll);
    for (const engine::WatchItem& item : items) {
      QueueEvent(name_space, item);
    }
    if (engine::EndOf(items) != nullptr) {
      ended.push_back(name_space);
    }
  }
  for (const std::string& name_space : ended) {
    EndSubscription(name_space);
  }
  unsent_bytes_ = 0;
  std::erase_if(lists_, [this](MessageId id) { return !open_.contains(id); });
  HF_CHECK(welcomed_ || (unsent_.responses.empty() && unsent_.event_batches.empty()),
           "an agent gets no data before its welcome");
  return Encode(std::exchange(unsent_, {}));
}

}  // namespace holdfast::relay
