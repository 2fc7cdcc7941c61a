#include "service/region/region_router.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "service/core/hash.h"
#include "service/core/validate.h"
#include "service/region/alias_state.h"
#include "service/region/lost_leases.h"

namespace holdfast::region {
namespace {

using engine::EngineInput;
using engine::Source;

constexpr const char* kNothingDone = "nothing was done";
constexpr const char* kPerhapsDone = "this may have been done or not";

const std::string* NamespaceOf(const engine::Request& request) {
  return std::visit([](const auto& any) { return core::ScopeOf(any); }, request);
}

template <typename Body>
Body* CommandIn(engine::Request& request) {
  auto* command = std::get_if<core::Command>(&request);
  return command == nullptr ? nullptr : std::get_if<Body>(&command->body);
}

// Positions in the log go on rising for clients when a domain comes to another log.
std::uint64_t IndexBase(std::uint64_t epoch) {
  return epoch << engine::WatchHub::kEpochShift;
}

Error AskAgain(const std::string& why) {
  return {ErrorCode::kUnavailable, why + "; " + kNothingDone, "namespace", {}};
}

}  // namespace

Border::Border(Options options, engine::Member& member, engine::Router& router,
               engine::WatchHub& watches, Clock& clock, Port& port)
    : options_(std::move(options)),
      member_(member),
      router_(router),
      watches_(watches),
      clock_(clock),
      port_(port),
      abroad_(port, core::Hash64(member.Look().name) % core::kRegionAddressesMax) {}

// The member's role and its log may have changed since any other call.
void Border::Follow() {
  const bool leads = member_.role() == engine::Role::kLeading;
  if (steward_.has_value() && (!leads || steward_->leader_epoch() != member_.epoch())) {
    steward_->Resign();
    steward_.reset();
    served_.clear();
  }
  if (leads && !steward_.has_value()) {
    steward_.emplace(options_, member_, port_, courier_, ledger_, clock_.Now());
  }
  if (followed_ == log().changed_at()) {
    return;
  }
  followed_ = log().changed_at();
  homes_.clear();
  for (const core::Domain& domain : log().world().domains) {
    homes_[domain.name] =
        std::make_shared<const engine::Home>(engine::Home{domain.name, domain.owner, domain.epoch});
  }
  ShowWatchers();
}

void Border::ShowWatchers() const {
  engine::WatchHub::Domains domains;
  domains.aliases.insert(log().aliases().begin(), log().aliases().end());
  for (const core::Domain& domain : log().world().domains) {
    const core::Standing& standing = *log().Find(domain.name);
    if (standing.adopted && !standing.lapsed && !stalled_) {
      domains.index_bases.emplace(domain.name, IndexBase(domain.epoch));
    } else {
      domains.index_bases.emplace(
          domain.name, NotHere(domain.name, ErrorCode::kUnavailable, "it is not watched here"));
    }
  }
  watches_.Show(std::move(domains));
}

std::string Border::ClientAddressesOf(const std::string& region) const {
  const core::Region* found = core::FindNamed(log().world().regions, region);
  return found == nullptr ? "" : fmt::format("{}", fmt::join(found->client_addresses, ","));
}

Error Border::NotHere(const std::string& domain, ErrorCode code, const char* then) const {
  const core::Domain* known = core::FindNamed(log().world().domains, domain);
  if (known == nullptr) {
    return {
        code, fmt::format("domain {} is not known any more; {}", domain, then), "namespace", {}};
  }
  const std::string where = fmt::format("domain {} is in region {}", domain, known->owner);
  if (known->owner != log().region()) {
    return {code, where + "; " + then, "endpoints", ClientAddressesOf(known->owner)};
  }
  const core::Standing& standing = *log().Find(domain);
  const std::string why = !standing.adopted      ? "has been released for another"
                          : steward_.has_value() ? steward_->WhyNotServed(domain)
                          : standing.lapsed      ? "its validity is over"
                          : stalled_             ? "its log stands still at this node"
                                                 : "this node does not lead there";
  return {code, fmt::format("{}, and {}; {}", where, why, then), "namespace", {}};
}

void Border::Refuse(const EngineInput& input, Error error) {
  own_.replies.emplace_back(input.front, engine::Reply{input.proposal.tag, std::move(error)});
}

void Border::Withdraw(const EngineInput& input) {
  abroad_.Withdraw(input, own_);
  if (input.kind == EngineInput::Kind::kAbandon) {
    open_.erase(engine::ReplyTo{input.front, input.proposal.tag});
  } else {
    absl::erase_if(open_, [&](const auto& entry) { return entry.first.front == input.front; });
  }
}

void Border::Take(EngineInput&& input, Source source, engine::EngineOutput& output) {
  if (input.kind != EngineInput::Kind::kPropose) {
    Withdraw(input);
    return router_.Take(std::move(input), source == Source::kSibling, output);
  }
  Follow();
  std::string alias;
  if (!log().aliases().empty() && !ResolveAlias(input, source, alias)) {
    return;
  }
  const engine::Request& request = input.proposal.request;
  if (!std::visit([](const auto& any) { return core::NeedsRegions(any); }, request)) {
    if (AliasStateOf(log()) != AliasState::kSettled) {
      if (const std::string why = WhyNotLocal(request); !why.empty()) {
        return Refuse(input, AskAgain(why));
      }
    }
    return router_.Take(std::move(input), source == Source::kSibling, output);
  }
  if (const std::string* name_space = NamespaceOf(request); name_space != nullptr) {
    const engine::ReplyTo from{input.front, input.proposal.tag};
    TakeForDomain(std::move(input), source, core::DomainOf(*name_space));
    if (const auto open = alias.empty() ? open_.end() : open_.find(from); open != open_.end()) {
      open->second.alias = std::move(alias);
    }
    return;
  }
  TakeForRegions(std::move(input), source);
}

// G13: a name that the log takes for local may have been an alias in state that was lost. The
// leader decides; a standby forwards. Returns an empty string if the request may go on.
std::string Border::WhyNotLocal(const engine::Request& request) const {
  const std::string* name = NamespaceOf(request);
  if (name == nullptr || member_.RouteOf() != engine::Route::kHere || !IsAboutLocks(request)) {
    return {};
  }
  if (steward_.has_value() && steward_->alias_restorer().has_read_tier()) {
    return steward_->alias_restorer().WhyNotLocal(*name, clock_.Now());
  }
  // A cluster that is joining for the first time keeps the locks that it has granted.
  if (!ShowsLostState(log()) && !CanGrant(request)) {
    return {};
  }
  return fmt::format("region {} has not heard from the global tier yet whether {} is an alias",
                     options_.name, *name);
}

// False if that has answered it. `replaced`: the name that the request had, if it has another now.
bool Border::ResolveAlias(EngineInput& input, Source source, std::string& replaced) {
  engine::Request& request = input.proposal.request;
  const std::string* name = NamespaceOf(request);
  const auto alias = name == nullptr ? log().aliases().end() : log().aliases().find(*name);
  if (alias == log().aliases().end()) {
    return true;
  }
  const auto* change = CommandIn<core::ChangeNamespace>(request);
  if (change != nullptr && change->verb == core::NamespaceVerb::kCreate) {
    return true;  // the log says that it exists
  }
  if (source != Source::kClient) {
    Refuse(input, AskAgain(*name + " has just become an alias"));
    return false;
  }
  if (change != nullptr && change->verb == core::NamespaceVerb::kDelete) {
    std::get<core::Command>(request).body = core::SetAlias{{}, alias->first, {}, 0};
  } else if (const std::string why = WhyAliasesAreNotUsed(); !why.empty()) {
    Refuse(input, AskAgain(fmt::format("the alias {} may be out of date: {}", *name, why)));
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

// G13. A node that is joining may have loaded a backup, and not yet the entry that says so.
std::string Border::WhyAliasesAreNotUsed() const {
  const engine::Role role = member_.role();
  if ((role == engine::Role::kJoining || role == engine::Role::kFailed) &&
      !Planted(Bug::kRecoveryForgetsAliases)) {
    return "this node has not read the log";
  }
  switch (AliasStateOf(log())) {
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

void Border::TakeForDomain(EngineInput&& input, Source source, std::string_view domain) {
  const auto found = homes_.find(domain);
  if (found == homes_.end()) {
    return TakeForUnknownDomain(std::move(input), source, std::string(domain));
  }
  const std::shared_ptr<const engine::Home>& home = found->second;
  auto* command = std::get_if<core::Command>(&input.proposal.request);
  if (command != nullptr && source == Source::kClient) {
    command->domain_epoch = home->epoch;
  }
  if (home->region != log().region()) {
    return source == Source::kClient
               ? SendAbroad(std::move(input), home->region, home)
               : Refuse(input, NotHere(home->domain, ErrorCode::kUnavailable, kNothingDone));
  }
  if (CommandIn<core::ChangeNamespace>(input.proposal.request) != nullptr) {
    return TakeErrand(std::move(input), source);
  }
  const bool here = member_.RouteOf() == engine::Route::kHere;
  if (here && home != admitted_) {
    if (!steward_.has_value() || !steward_->Serves(domain, home->epoch, clock_.Now())) {
      return Refuse(input, NotHere(home->domain, ErrorCode::kUnavailable, kNothingDone));
    }
    admitted_ = home;
  }
  if (here && command != nullptr && command->domain_epoch != home->epoch) {
    return Refuse(input, AskAgain(fmt::format("domain {} has just come to region {}", home->domain,
                                              home->region)));
  }
  open_.insert_or_assign(
      engine::ReplyTo{input.front, input.proposal.tag},
      Open{home, here ? Open::Way::kHere : Open::Way::kLeader, command == nullptr});
  router_.Take(std::move(input), source == Source::kSibling, own_);
}

// The leader may know more than a standby, and the tier more than a region that has not joined.
void Border::TakeForUnknownDomain(EngineInput&& input, Source source, const std::string& domain) {
  if (member_.RouteOf() != engine::Route::kHere) {
    return router_.Take(std::move(input), source == Source::kSibling, own_);
  }
  const auto* change = CommandIn<core::ChangeNamespace>(input.proposal.request);
  if (change != nullptr && change->verb == core::NamespaceVerb::kCreate) {
    return TakeErrand(std::move(input), source);
  }
  if (!steward_.has_value() || !log().KnowsWorld() || source == Source::kAbroad) {
    const std::string why = steward_.has_value() ? steward_->WhyNotSound() : "";
    return Refuse(input,
                  AskAgain(fmt::format("region {} does not know domain {} yet{}{}", options_.name,
                                       domain, why.empty() ? "" : ": ", why)));
  }
  Refuse(input, {ErrorCode::kNotFound,
                 fmt::format("region {} knows no domain {}", options_.name, domain),
                 "namespace",
                 {}});
}

void Border::TakeForRegions(EngineInput&& input, Source source) {
  engine::Request& request = input.proposal.request;
  if (const auto* steer = CommandIn<core::SteerRegions>(request);
      steer != nullptr && source == Source::kClient) {
    const core::Domain* domain = core::FindNamed(log().world().domains, steer->domain);
    const std::string region = steer->verb == core::SteerVerb::kPromote ? steer->region
                               : steer->verb == core::SteerVerb::kMove && domain != nullptr
                                   ? domain->owner
                                   : "";
    if (region != log().region() && core::FindNamed(log().world().regions, region) != nullptr) {
      return SendAbroad(std::move(input), region,
                        std::make_shared<const engine::Home>(engine::Home{{}, region, 0}));
    }
  }
  if (CommandIn<core::SteerRegions>(request) != nullptr ||
      CommandIn<core::SetAlias>(request) != nullptr) {
    return TakeErrand(std::move(input), source);
  }
  if (std::holds_alternative<core::Query>(request) && member_.RouteOf() == engine::Route::kHere) {
    open_.insert_or_assign(engine::ReplyTo{input.front, input.proposal.tag}, Open{});
  }
  router_.Take(std::move(input), source == Source::kSibling, own_);
}

void Border::TakeErrand(EngineInput&& input, Source source) {
  if (member_.RouteOf() != engine::Route::kHere) {
    return router_.Take(std::move(input), source == Source::kSibling, own_);
  }
  auto& command = std::get<core::Command>(input.proposal.request);
  if (const Status valid = core::Validate(command); !valid.ok()) {
    return Refuse(input, valid.error());
  }
  if (!steward_.has_value()) {
    return Refuse(input, AskAgain("this node is about to lead"));
  }
  steward_->Take({input.front, input.proposal.tag}, std::move(command), clock_.Now());
}

void Border::SendAbroad(EngineInput&& input, const std::string& region,
                        std::shared_ptr<const engine::Home> home) {
  const core::Region* to = core::FindNamed(log().world().regions, region);
  if (to == nullptr) {
    return Refuse(input, AskAgain("region " + region + " is not known"));
  }
  ++ledger_.counts.sent_abroad;
  open_.insert_or_assign(engine::ReplyTo{input.front, input.proposal.tag},
                         Open{std::move(home), Open::Way::kAbroad, false});
  abroad_.Propose(*to, std::move(input), own_);
}

void Border::Advance() {
  Follow();
  const BootTime now = clock_.Now();
  NoteStall(now);
  if (steward_.has_value() && steward_->Advance(now)) {
    may_have_lapsed_ = true;
  }
  abroad_.Flush(now, own_);
}

// A log that stands still cannot say that a domain has gone, or an alias.
void Border::NoteStall(BootTime now) {
  if (index_ != member_.machine().index()) {
    index_ = member_.machine().index();
    moved_at_ = now;
  }
  const bool stalled = log().KnowsWorld() && now - moved_at_ >= log().world().validity;
  if (std::exchange(stalled_, stalled) != stalled) {
    ShowWatchers();
  }
}

// Who waits for a lock in a domain that is served no more is told so, and is detached.
void Border::GiveUpWhatIsNotServed(BootTime now, engine::EngineOutput& output) {
  const bool lost = std::any_of(served_.begin(), served_.end(), [&](const core::DomainEpoch& one) {
    return !steward_->Serves(one.name, one.epoch, now);
  });
  served_.clear();
  for (const auto& [name, home] : homes_) {
    if (steward_->Serves(name, home->epoch, now)) {
      served_.push_back({name, home->epoch});
    }
  }
  std::vector<std::pair<engine::FrontId, std::uint64_t>> given_up;
  for (auto at = open_.begin(); lost && at != open_.end(); ++at) {
    const Open& open = at->second;
    if (open.way == Open::Way::kHere && open.home != nullptr && !open.query &&
        !steward_->Serves(open.home->domain, open.home->epoch, now)) {
      given_up.emplace_back(at->first.front, at->first.tag);
    }
  }
  std::sort(given_up.begin(), given_up.end());  // the same in every run of a seed
  for (const auto& [front, tag] : given_up) {
    const auto open = open_.extract(engine::ReplyTo{front, tag});
    Error unknown = NotHere(open.mapped().home->domain, ErrorCode::kUnknownOutcome, kPerhapsDone);
    output.replies.emplace_back(front, engine::Reply{tag, std::move(unknown)});
    member_.Accept({EngineInput::Kind::kAbandon, front, {tag, {}}});
  }
}

void Border::Review(engine::EngineOutput& output) {
  Follow();
  admitted_ = nullptr;
  std::move(own_.replies.begin(), own_.replies.end(), std::back_inserter(output.replies));
  own_.replies.clear();
  if (!output.replies.empty()) {
    JudgeAll(output, clock_.Now());
  }
  // Last, and its word leaves at once: an answer to what is no longer open would pass unjudged.
  if (std::exchange(may_have_lapsed_, false) && steward_.has_value()) {
    GiveUpWhatIsNotServed(clock_.Now(), output);
  }
}

void Border::JudgeAll(engine::EngineOutput& output, BootTime now) {
  bool for_steward = false;
  for (auto& [front, reply] : output.replies) {
    if (front == Courier::kFront) {
      for_steward = true;
      courier_.OnReply(reply, now);
    } else if (const auto open = open_.find(engine::ReplyTo{front, reply.tag});
               open != open_.end()) {
      Judge(open->second, reply, now);
      open_.erase(open);
    }
  }
  if (for_steward) {
    std::erase_if(output.replies, [](const auto& entry) { return entry.first == Courier::kFront; });
  }
  if (for_steward && steward_.has_value()) {
    steward_->Wake();
  }
}

void Border::Judge(const Open& open, engine::Reply& reply, BootTime now) {
  auto* error = std::get_if<Error>(&reply.answer);
  if (open.home == nullptr) {
    if (core::RegionsView* view = RegionsIn(reply); view != nullptr && steward_.has_value()) {
      steward_->Complete(*view, now);
    } else if (error == nullptr) {
      reply.answer = AskAgain("this node leads no more");
    }
    return;
  }
  const engine::Home& home = *open.home;
  reply.home = home.domain.empty() ? nullptr : open.home;
  if (error != nullptr && error->field.empty()) {
    *error = error->WithContext(
        home.domain.empty() ? "region " + home.region
                            : fmt::format("domain {}, region {}", home.domain, home.region));
    if (open.way == Open::Way::kAbroad && error->code != ErrorCode::kOverloaded) {
      error->field = "endpoints";  // the client may reach what this node does not
      error->limit = ClientAddressesOf(home.region);
    }
  }
  if (error == nullptr && !open.alias.empty() && !IsStillAlias(open.alias, home, now)) {
    reply.answer = Error{ErrorCode::kUnknownOutcome,
                         fmt::format("{} may be no alias any more; {}", open.alias, kPerhapsDone),
                         "namespace",
                         {}};
    return;
  }
  if (error != nullptr || open.way != Open::Way::kHere) {
    return;
  }
  if (steward_.has_value() && steward_->Serves(home.domain, home.epoch, now)) {
    reply.index += IndexBase(home.epoch);
    if (auto* outcome = std::get_if<core::Outcome>(&reply.answer)) {
      ExplainLostLease(member_.machine(), steward_->tier(), home.domain, *outcome);
    }
    return;
  }
  ++ledger_.counts.answers_withheld;
  reply.answer = open.query ? NotHere(home.domain, ErrorCode::kUnavailable, kNothingDone)
                            : NotHere(home.domain, ErrorCode::kUnknownOutcome, kPerhapsDone);
}

bool Border::IsStillAlias(const std::string& name, const engine::Home& home, BootTime now) const {
  const auto alias = log().aliases().find(name);
  return alias != log().aliases().end() && core::DomainOf(alias->second) == home.domain &&
         now - moved_at_ < log().world().validity;
}

BootTime Border::NextWake() const {
  return !own_.replies.empty()             ? BootTime{}
         : steward_.has_value()            ? steward_->NextWake()
         : log().KnowsWorld() && !stalled_ ? moved_at_ + log().world().validity
                                           : BootTime::max();
}

engine::RegionStats Border::Stats() const {
  engine::RegionStats stats = ledger_.counts;
  for (const auto& [name, home] : homes_) {
    stats.domains_owned += home->region == log().region() ? 1 : 0;
  }
  if (steward_.has_value()) {
    steward_->Complete(stats, clock_.Now());
  }
  return stats;
}

std::uint64_t Border::ServedEpoch(std::string_view domain) const {
  const core::Standing* standing = log().Find(domain);
  return standing != nullptr && steward_.has_value() &&
                 steward_->Serves(domain, standing->epoch, clock_.Now())
             ? standing->epoch
             : 0;
}

void Border::OnAnswer(std::uint64_t call, const etcd::Answer& answer) {
  Follow();
  if (steward_.has_value()) {
    steward_->OnAnswer(call, answer, clock_.Now());
  }
}

void Border::OnNews(std::uint64_t watch, const etcd::WatchNews& news) {
  if (steward_.has_value()) {
    steward_->OnNews(watch, news, clock_.Now());
  }
}

void Border::OnFrame(std::uint64_t link, const std::string& frame) {
  abroad_.OnFrame(link, frame, clock_.Now(), own_);
}

}  // namespace holdfast::region
