// Routes each request to the region that owns its domain, and withholds replies for a domain that
// this node may no longer serve.
#include "service/region/region_router.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "service/core/hash.h"
#include "service/core/validate.h"
#include "service/region/alias_state.h"
#include "service/region/lost_leases.h"

namespace holdfast::region {
namespace {

using engine::EngineInput;
using engine::Source;

constexpr const char* kNothingDone = "nothing was done";
constexpr const char* kOutcomeUnknown = "the request may or may not have taken effect";

const std::string* NamespaceOf(const engine::Request& request) {
  return std::visit([](const auto& any) { return core::ScopeOf(any); }, request);
}

template <typename Body>
Body* CommandIn(engine::Request& request) {
  auto* command = std::get_if<core::Command>(&request);
  return command == nullptr ? nullptr : std::get_if<Body>(&command->body);
}

// The log position in a reply gets the domain's epoch in its high bits, so positions keep rising
// for clients when the domain moves to another log.
std::uint64_t IndexBase(std::uint64_t epoch) {
  return epoch << engine::WatchHub::kEpochShift;
}

// Returns an error that blames the request's namespace, and not this node.
Error NamespaceError(ErrorCode code, std::string message) {
  Error error = MakeError(code, std::move(message));
  error.field = "namespace";
  return error;
}

Error RetryableError(const std::string& why) {
  return NamespaceError(ErrorCode::kUnavailable, why + "; " + kNothingDone);
}

}  // namespace

RegionRouter::RegionRouter(Options options, engine::Member& member, engine::Router& router,
                           engine::WatchHub& watches, Clock& clock, Transport& transport)
    : local_(std::move(options), member),
      member_(member),
      router_(router),
      watches_(watches),
      clock_(clock),
      transport_(transport),
      links_(transport, core::Hash64(member.Look().name) % core::kRegionAddressesMax) {}

// Starts or ends the controller, and refreshes the owners of domains. Every entry point that
// depends on them calls this first, because the member's role and its log may have changed in
// between.
void RegionRouter::SyncWithMember() {
  const bool leads = member_.role() == engine::Role::kLeading;
  if (controller_.has_value() && (!leads || controller_->leader_epoch() != member_.epoch())) {
    controller_->Resign();
    controller_.reset();
    served_.clear();
  }
  if (leads && !controller_.has_value()) {
    controller_.emplace(local_, client_, transport_, process_, clock_.Now());
  }
  if (synced_at_ == domains().changed_at()) {
    return;
  }
  synced_at_ = domains().changed_at();
  homes_.clear();
  for (const core::Domain& domain : domains().topology().domains) {
    homes_[domain.name] =
        std::make_shared<const engine::Home>(engine::Home{domain.name, domain.owner, domain.epoch});
  }
  UpdateWatchHub();
}

// Tells the watch hub which domains may be watched at this node, and why the others may not.
void RegionRouter::UpdateWatchHub() const {
  engine::WatchHub::Domains watched;
  watched.aliases.insert(domains().aliases().begin(), domains().aliases().end());
  for (const core::Domain& domain : domains().topology().domains) {
    const core::LocalDomainState& state = local_.StateOf(domain.name);
    if (state.active && !state.lapsed && !stalled_) {
      watched.index_bases.emplace(domain.name, IndexBase(domain.epoch));
    } else {
      watched.index_bases.emplace(domain.name, NotServedError(domain.name, ErrorCode::kUnavailable,
                                                              "this node is not watching it"));
    }
  }
  watches_.Show(std::move(watched));
}

bool RegionRouter::Serves(std::string_view domain, std::uint64_t epoch, BootTime now) const {
  return controller_.has_value() && controller_->validity().Serves(domain, epoch, now);
}

std::string RegionRouter::ClientAddressesOf(const std::string& region) const {
  const core::Region* found = domains().topology().FindRegion(region);
  return found == nullptr ? "" : fmt::format("{}", fmt::join(found->client_addresses, ","));
}

Error RegionRouter::NotServedError(const std::string& domain, ErrorCode code,
                                   const char* effect) const {
  const core::Domain* known = domains().topology().FindDomain(domain);
  if (known == nullptr) {
    return NamespaceError(code, fmt::format("domain {} is no longer known; {}", domain, effect));
  }
  const std::string where = fmt::format("domain {} is in region {}", domain, known->owner);
  if (known->owner != domains().region()) {
    return {code, where + "; " + effect, "endpoints", ClientAddressesOf(known->owner)};
  }
  const core::LocalDomainState& state = local_.StateOf(domain);
  const std::string why = !state.active             ? "is being handed over to another region"
                          : controller_.has_value() ? controller_->validity().WhyNotServed(domain)
                          : state.lapsed            ? "the region's ownership has expired"
                          : stalled_ ? "this node can no longer commit to the region's log"
                                     : "this node is not the leader";
  return NamespaceError(code, fmt::format("{}, and {}; {}", where, why, effect));
}

void RegionRouter::Refuse(const EngineInput& input, Error error) {
  pending_output_.replies.emplace_back(input.front,
                                       engine::Reply{input.proposal.tag, std::move(error)});
}

void RegionRouter::Abandon(const EngineInput& input) {
  links_.Abandon(input, pending_output_);
  if (input.kind == EngineInput::Kind::kAbandon) {
    open_.erase(engine::ReplyTo{input.front, input.proposal.tag});
  } else {
    absl::erase_if(open_, [&](const auto& entry) { return entry.first.front == input.front; });
  }
}

void RegionRouter::HandleInput(EngineInput&& input, Source source, engine::EngineOutput& output) {
  if (input.kind != EngineInput::Kind::kPropose) {
    Abandon(input);
    return router_.Take(std::move(input), source, output);
  }
  HF_CHECK(input.front != MemberClient::kFront, "no front has the id of the internal client");
  SyncWithMember();
  std::string alias;
  if (!domains().aliases().empty() && !ResolveAlias(input, source, alias)) {
    return;
  }
  const engine::Request& request = input.proposal.request;
  if (!std::visit([](const auto& any) { return core::NeedsRegions(any); }, request)) {
    if (AliasStateOf(domains()) != AliasState::kSettled) {
      if (const std::string why = WhyNotLocal(request); !why.empty()) {
        return Refuse(input, RetryableError(why));
      }
    }
    return router_.Take(std::move(input), source, output);
  }
  if (const std::string* name_space = NamespaceOf(request); name_space != nullptr) {
    const engine::ReplyTo from{input.front, input.proposal.tag};
    RouteDomainRequest(std::move(input), source, core::DomainOf(*name_space));
    if (const auto open = alias.empty() ? open_.end() : open_.find(from); open != open_.end()) {
      open->second.alias = std::move(alias);
    }
    return;
  }
  RouteRegionRequest(std::move(input), source);
}

// While the aliases are not settled, a name that the log takes for local may have been an alias in
// state that was lost (rule G13). The leader decides, and a standby forwards. Returns an empty
// string if the request may proceed.
std::string RegionRouter::WhyNotLocal(const engine::Request& request) const {
  const std::string* name = NamespaceOf(request);
  if (name == nullptr || member_.RouteOf() != engine::Route::kHere || !IsAboutLocks(request)) {
    return {};
  }
  if (controller_.has_value() && controller_->token_raiser().IsBehind() && CanGrant(request)) {
    return fmt::format(
        "region {} has not yet raised its fencing tokens above those of its lost log",
        local_.name());
  }
  if (controller_.has_value() && controller_->alias_restorer().has_read_tier()) {
    return controller_->alias_restorer().WhyNotLocal(*name, clock_.Now());
  }
  // A cluster that is joining for the first time keeps the locks that it has granted.
  if (!ShowsLostState(domains()) && !CanGrant(request)) {
    return {};
  }
  return fmt::format("region {} has not yet learned from the global tier whether {} is an alias",
                     local_.name(), *name);
}

// Replaces an alias in the request by its target, and stores the alias in `replaced`. The deletion
// of an alias becomes a SetAlias. Returns false if the request has been refused.
bool RegionRouter::ResolveAlias(EngineInput& input, Source source, std::string& replaced) {
  engine::Request& request = input.proposal.request;
  const std::string* name = NamespaceOf(request);
  const auto alias = name == nullptr ? domains().aliases().end() : domains().aliases().find(*name);
  if (alias == domains().aliases().end()) {
    return true;
  }
  const auto* change = CommandIn<core::ChangeNamespace>(request);
  if (change != nullptr && change->verb == core::NamespaceVerb::kCreate) {
    return true;  // The log will respond that the name exists.
  }
  if (source != Source::kClient) {
    Refuse(input, RetryableError(*name + " has just become an alias"));
    return false;
  }
  if (change != nullptr && change->verb == core::NamespaceVerb::kDelete) {
    std::get<core::Command>(request).body = core::SetAlias{{}, alias->first, {}, 0};
  } else if (const std::string why = WhyAliasesAreNotUsed(); !why.empty()) {
    Refuse(input, RetryableError(fmt::format("the alias {} may be out of date: {}", *name, why)));
    return false;
  } else {
    replaced = alias->first;
    const_cast<std::string&>(*name) = alias->second;  // NOLINT: it is a field of `request`
  }
  if (input.proposal.alias_authorizer != nullptr) {
    if (const Status allowed = (*input.proposal.alias_authorizer)(request); !allowed.ok()) {
      Refuse(input, allowed.error());
      return false;
    }
  }
  return true;
}

// Returns why the log's aliases cannot be trusted, or an empty string. A node that is joining may
// have loaded a backup, and not yet the entry that says so (rule G13).
std::string RegionRouter::WhyAliasesAreNotUsed() const {
  const engine::Role role = member_.role();
  if ((role == engine::Role::kJoining || role == engine::Role::kFailed) &&
      !Planted(Bug::kRecoveryForgetsAliases)) {
    return "this node has not read the log yet";
  }
  switch (AliasStateOf(domains())) {
    case AliasState::kNotJoined:
      return "this region has lost state: run `holdfast region recover`";
    case AliasState::kUnconfirmed:
      return AliasRestorer::kConfirmationAdvice;
    case AliasState::kRestoring:
    case AliasState::kSettled:
      break;
  }
  return {};
}

// Only the node that a client talks to stamps the epoch and forwards to another region, so a
// request never travels between regions twice.
void RegionRouter::RouteDomainRequest(EngineInput&& input, Source source, std::string_view domain) {
  const auto found = homes_.find(domain);
  if (found == homes_.end()) {
    return RouteUnknownDomainRequest(std::move(input), source, std::string(domain));
  }
  const std::shared_ptr<const engine::Home>& home = found->second;
  auto* command = std::get_if<core::Command>(&input.proposal.request);
  if (command != nullptr && source == Source::kClient) {
    command->domain_epoch = home->epoch;
    if (const auto* lift = CommandIn<core::LiftBlock>(input.proposal.request)) {
      command->name_space = lift->name;  // The core compares the epoch with that of this namespace.
    }
  }
  if (home->region != domains().region()) {
    if (source == Source::kClient) {
      return ForwardToRegion(std::move(input), home->region, home);
    }
    // A standby may have missed that the domain has come here, and the other region would keep its
    // link to this node. So the leader decides.
    return member_.RouteOf() != engine::Route::kHere
               ? router_.Take(std::move(input), source, pending_output_)
               : Refuse(input, NotServedError(home->domain, ErrorCode::kUnavailable, kNothingDone));
  }
  if (CommandIn<core::ChangeNamespace>(input.proposal.request) != nullptr) {
    return RouteAdminRequest(std::move(input), source);
  }
  const bool here = member_.RouteOf() == engine::Route::kHere;
  if (here && home != admitted_) {
    if (!Serves(domain, home->epoch, clock_.Now())) {
      return Refuse(input, NotServedError(home->domain, ErrorCode::kUnavailable, kNothingDone));
    }
    admitted_ = home;
  }
  if (here && command != nullptr && command->domain_epoch != home->epoch) {
    return Refuse(input, RetryableError(fmt::format("domain {} has just moved to region {}",
                                                    home->domain, home->region)));
  }
  open_.insert_or_assign(
      engine::ReplyTo{input.front, input.proposal.tag},
      OpenRequest{home, here ? OpenRequest::Target::kThisNode : OpenRequest::Target::kLeader,
                  command == nullptr});
  router_.Take(std::move(input), source, pending_output_);
}

// The leader may know a domain that a standby does not know yet, so a standby forwards. A region
// that has not joined cannot tell whether the domain exists, so its refusal can be retried.
//
// So can that of a request from another region, which knows the domain. The leader would take it
// for a client's, so a standby refuses it itself, unless its log has stalled and may never tell it.
void RegionRouter::RouteUnknownDomainRequest(EngineInput&& input, Source source,
                                             const std::string& domain) {
  if (member_.RouteOf() != engine::Route::kHere && (source != Source::kOtherRegion || stalled_)) {
    return router_.Take(std::move(input), source, pending_output_);
  }
  const auto* change = CommandIn<core::ChangeNamespace>(input.proposal.request);
  if (change != nullptr && change->verb == core::NamespaceVerb::kCreate) {
    return RouteAdminRequest(std::move(input), source);
  }
  if (!controller_.has_value() || !domains().HasTopology() || source == Source::kOtherRegion) {
    const std::string why =
        controller_.has_value() ? controller_->membership().DescribeProblem() : "";
    return Refuse(input,
                  RetryableError(fmt::format("region {} does not know domain {} yet{}{}",
                                             local_.name(), domain, why.empty() ? "" : ": ", why)));
  }
  Refuse(input,
         NamespaceError(ErrorCode::kNotFound, fmt::format("domain {1} is not known in region {0}",
                                                          local_.name(), domain)));
}

// Routes a request about the regions themselves. A promotion goes to the region that gets the
// domain. A move and its dry run go to the region that owns it.
void RegionRouter::RouteRegionRequest(EngineInput&& input, Source source) {
  engine::Request& request = input.proposal.request;
  if (const auto* plan = std::get_if<core::PlanMove>(std::get_if<core::Query>(&request))) {
    const std::string domain = plan->domain;
    return RouteDomainRequest(std::move(input), source, domain);
  }
  if (const auto* steer = CommandIn<core::SteerRegions>(request);
      steer != nullptr && source == Source::kClient) {
    const core::Domain* domain = domains().topology().FindDomain(steer->domain);
    const std::string region = steer->verb == core::SteerVerb::kPromote ? steer->region
                               : steer->verb == core::SteerVerb::kMove && domain != nullptr
                                   ? domain->owner
                                   : "";
    if (region != domains().region() && domains().topology().FindRegion(region) != nullptr) {
      return ForwardToRegion(std::move(input), region,
                             std::make_shared<const engine::Home>(engine::Home{{}, region, 0}));
    }
  }
  if (CommandIn<core::SteerRegions>(request) != nullptr ||
      CommandIn<core::SetAlias>(request) != nullptr) {
    return RouteAdminRequest(std::move(input), source);
  }
  if (std::holds_alternative<core::Query>(request) && member_.RouteOf() == engine::Route::kHere) {
    open_.insert_or_assign(engine::ReplyTo{input.front, input.proposal.tag}, OpenRequest{});
  }
  router_.Take(std::move(input), source, pending_output_);
}

void RegionRouter::RouteAdminRequest(EngineInput&& input, Source source) {
  if (member_.RouteOf() != engine::Route::kHere) {
    return router_.Take(std::move(input), source, pending_output_);
  }
  auto& command = std::get<core::Command>(input.proposal.request);
  if (const Status valid = core::Validate(command); !valid.ok()) {
    return Refuse(input, valid.error());
  }
  if (!controller_.has_value()) {
    return Refuse(input, RetryableError("this node is still taking over as leader"));
  }
  controller_->SubmitAdminRequest({input.front, input.proposal.tag}, std::move(command),
                                  clock_.Now());
}

void RegionRouter::ForwardToRegion(EngineInput&& input, const std::string& region,
                                   std::shared_ptr<const engine::Home> home) {
  HF_CHECK(region != domains().region(), "a request is never forwarded to its own region");
  const core::Region* to = domains().topology().FindRegion(region);
  if (to == nullptr) {
    return Refuse(input, RetryableError("region " + region + " is not known"));
  }
  ++process_.counters.forwarded;
  open_.insert_or_assign(engine::ReplyTo{input.front, input.proposal.tag},
                         OpenRequest{std::move(home), OpenRequest::Target::kOtherRegion, false});
  links_.Forward(*to, std::move(input), pending_output_);
}

void RegionRouter::Advance() {
  SyncWithMember();
  const BootTime now = clock_.Now();
  DetectStall(now);
  if (controller_.has_value() && controller_->Advance(now)) {
    may_have_lapsed_ = true;
  }
  links_.Flush(now, pending_output_);
}

// A log that has stopped committing cannot report that a domain has moved or an alias was removed.
// So the watches on domains end after one validity without a commit.
void RegionRouter::DetectStall(BootTime now) {
  commits_.Observe(member_.machine().index(), now);
  const bool stalled =
      domains().HasTopology() && now - commits_.committed_at() >= domains().topology().validity;
  if (std::exchange(stalled_, stalled) != stalled) {
    UpdateWatchHub();
  }
}

// Fails the open commands, such as waiting acquires, of each domain that is no longer served, and
// detaches them from the engine.
void RegionRouter::FailWaitersOfLostDomains(BootTime now, engine::EngineOutput& output) {
  const bool lost = std::any_of(served_.begin(), served_.end(), [&](const core::DomainEpoch& one) {
    return !Serves(one.name, one.epoch, now);
  });
  served_.clear();
  for (const auto& [name, home] : homes_) {
    if (Serves(name, home->epoch, now)) {
      served_.push_back({name, home->epoch});
    }
  }
  std::vector<std::pair<engine::FrontId, std::uint64_t>> failed;
  for (auto at = open_.begin(); lost && at != open_.end(); ++at) {
    const OpenRequest& open = at->second;
    if (open.target == OpenRequest::Target::kThisNode && open.home != nullptr && !open.is_query &&
        !Serves(open.home->domain, open.home->epoch, now)) {
      failed.emplace_back(at->first.front, at->first.tag);
    }
  }
  std::sort(failed.begin(), failed.end());  // This makes simulations deterministic.
  for (const auto& [front, tag] : failed) {
    const auto open = open_.extract(engine::ReplyTo{front, tag});
    Error unknown =
        NotServedError(open.mapped().home->domain, ErrorCode::kUnknownOutcome, kOutcomeUnknown);
    output.replies.emplace_back(front, engine::Reply{tag, std::move(unknown)});
    member_.Accept({EngineInput::Kind::kAbandon, front, {tag, {}}});
  }
}

void RegionRouter::FilterOutput(engine::EngineOutput& output) {
  SyncWithMember();
  admitted_ = nullptr;
  std::move(pending_output_.replies.begin(), pending_output_.replies.end(),
            std::back_inserter(output.replies));
  pending_output_.replies.clear();
  if (!output.replies.empty()) {
    CheckReplies(output, clock_.Now());
  }
  // This must come last, and its errors must leave at once: a later reply to a request that is no
  // longer open would pass unchecked.
  if (std::exchange(may_have_lapsed_, false) && controller_.has_value()) {
    FailWaitersOfLostDomains(clock_.Now(), output);
  }
}

void RegionRouter::CheckReplies(engine::EngineOutput& output, BootTime now) {
  bool for_controller = false;
  for (auto& [front, reply] : output.replies) {
    if (front == MemberClient::kFront) {
      for_controller = true;
      client_.OnReply(reply, now);
    } else if (const auto open = open_.find(engine::ReplyTo{front, reply.tag});
               open != open_.end()) {
      CheckReply(open->second, reply, now);
      open_.erase(open);
    }
  }
  if (for_controller) {
    std::erase_if(output.replies,
                  [](const auto& entry) { return entry.first == MemberClient::kFront; });
  }
  if (for_controller && controller_.has_value()) {
    controller_->Wake();
  }
}

// Completes a reply, or replaces it by an error if its domain is no longer served.
void RegionRouter::CheckReply(const OpenRequest& open, engine::Reply& reply, BootTime now) {
  auto* error = std::get_if<Error>(&reply.answer);
  if (open.home == nullptr) {
    if (core::RegionsView* view = RegionsIn(reply); view != nullptr && controller_.has_value()) {
      controller_->Describe(*view, now);
    } else if (error == nullptr) {
      reply.answer = RetryableError("this node is no longer the leader");
    }
    return;
  }
  const engine::Home& home = *open.home;
  reply.home = home.domain.empty() ? nullptr : open.home;
  if (error != nullptr && error->field.empty()) {
    *error = error->WithContext(
        home.domain.empty() ? "region " + home.region
                            : fmt::format("domain {}, region {}", home.domain, home.region));
    if (open.target == OpenRequest::Target::kOtherRegion && error->code != ErrorCode::kOverloaded) {
      error->field = "endpoints";  // The client may reach what this node cannot.
      error->limit = ClientAddressesOf(home.region);
    }
  }
  if (error == nullptr && !open.alias.empty() && !IsStillAlias(open.alias, home, now)) {
    reply.answer = NamespaceError(
        ErrorCode::kUnknownOutcome,
        fmt::format("{} may no longer be an alias; {}", open.alias, kOutcomeUnknown));
    return;
  }
  if (error != nullptr || open.target != OpenRequest::Target::kThisNode) {
    return;
  }
  // The leader has proposed that release because the domain had no records, so it confirms none.
  const bool is_dropped = OutcomeIn<core::RunRecorded>(reply) != nullptr &&
                          controller_.has_value() && controller_->handover().IsDroppingRuns();
  if (is_dropped) {
    reply.answer =
        NamespaceError(ErrorCode::kUnknownOutcome,
                       fmt::format("a domain is being handed over; {}", kOutcomeUnknown));
    return;
  }
  if (Serves(home.domain, home.epoch, now)) {
    reply.index += IndexBase(home.epoch);
    if (auto* outcome = std::get_if<core::Outcome>(&reply.answer)) {
      ExplainLostLease(member_.machine(), controller_->tier().last_read(), home.domain, *outcome);
    } else if (auto* plan = std::get_if<core::MovePlanView>(&std::get<core::View>(reply.answer))) {
      controller_->Describe(home.domain, *plan, now);
    }
    return;
  }
  ++process_.counters.answers_withheld;
  reply.answer = open.is_query
                     ? NotServedError(home.domain, ErrorCode::kUnavailable, kNothingDone)
                     : NotServedError(home.domain, ErrorCode::kUnknownOutcome, kOutcomeUnknown);
}

bool RegionRouter::IsStillAlias(const std::string& name, const engine::Home& home,
                                BootTime now) const {
  const auto alias = domains().aliases().find(name);
  return alias != domains().aliases().end() && core::DomainOf(alias->second) == home.domain &&
         now - commits_.committed_at() < domains().topology().validity;
}

BootTime RegionRouter::NextWake() const {
  return !pending_output_.replies.empty() ? BootTime{}
         : controller_.has_value()        ? controller_->NextWake()
         : domains().HasTopology() && !stalled_
             ? commits_.committed_at() + domains().topology().validity
             : BootTime::max();
}

engine::RegionStats RegionRouter::Stats() const {
  engine::RegionStats stats = process_.counters;
  stats.awaits_tier = AliasStateOf(domains()) == AliasState::kNotJoined;
  for (const auto& [name, home] : homes_) {
    stats.domains_owned += home->region == domains().region() ? 1 : 0;
  }
  if (controller_.has_value()) {
    controller_->Describe(stats, clock_.Now());
  }
  return stats;
}

std::uint64_t RegionRouter::ServedEpoch(std::string_view domain) const {
  const core::LocalDomainState* state = domains().Find(domain);
  return state != nullptr && Serves(domain, state->epoch, clock_.Now()) ? state->epoch : 0;
}

void RegionRouter::OnTierResponse(std::uint64_t call, const etcd::Answer& response) {
  SyncWithMember();
  if (controller_.has_value()) {
    controller_->OnTierResponse(call, response, clock_.Now());
  }
}

void RegionRouter::OnTierWatch(std::uint64_t watch, const etcd::WatchNews& news) {
  if (controller_.has_value()) {
    controller_->OnTierWatch(watch, news, clock_.Now());
  }
}

void RegionRouter::OnFrame(std::uint64_t link, const std::string& frame) {
  links_.OnFrame(link, frame, clock_.Now(), pending_output_);
}

}  // namespace holdfast::region
