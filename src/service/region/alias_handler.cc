// The steps that create or remove an alias without letting its fencing tokens fall.
#include "service/region/alias_handler.h"

#include <utility>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "service/core/domains/run_copies.h"
#include "service/region/alias_state.h"
#include "service/region/steering_handler.h"

namespace holdfast::region {

std::optional<AdminResponse> AliasHandler::Run(AdminRequest& request, TierTxn& txn, BootTime now) {
  auto& alias = std::get<core::SetAlias>(request.command.body);
  const AliasState state = AliasStateOf(local_.domains());
  // While an operator corrects unconfirmed aliases, the tier has no record to keep up to date.
  const bool recorded = state == AliasState::kSettled;
  if (request.alias_response.has_value()) {
    if (recorded && !recorder_.IsRecorded(alias.name)) {
      return std::nullopt;
    }
    return std::move(request.alias_response);
  }
  if (state == AliasState::kRestoring && !restorer_.NeedsConfirmation()) {
    return request.MakeFailure(
        "its aliases are still being restored (see `holdfast region status`)");
  }
  if (state == AliasState::kNotJoined || recorder_.IsBusy()) {
    return std::nullopt;
  }
  const bool removes = alias.target.empty();
  const BootTime renewed_at = renewer_.renewed_at().value_or(BootTime{});
  if (removes && renewed_at < request.arrived_at) {
    renewer_.RenewNow(now);
    return std::nullopt;
  }
  const bool has_target = !removes && local_.topology().FindNamespace(alias.target) != nullptr;
  // The alias deletes the local namespace, while its clients keep using the name.
  if (has_target && local_.machine().run_copies().RemembersRunIn(alias.name)) {
    return InvalidArgument(
        "name", "a namespace without records of runs",
        fmt::format("namespace {0} has records of runs, and its finished jobs would run again "
                    "under the alias: wait until they have expired (`holdfast runs list -n {0}`), "
                    "forget them, or delete the namespace",
                    alias.name));
  }
  if (has_target && !RaiseTargetFloor(request, alias, txn, now)) {
    return std::nullopt;
  }
  const bool may_change = local_.domains().aliases().contains(alias.name) ? removes : has_target;
  if (recorded && may_change) {
    if (!removes && !request.may_have_effect &&
        tier_.last_read().aliases.record.entries.size() >= AliasRecorder::kEntriesMax) {
      return core::Outcome(core::NamespaceChanged{core::NamespaceResult::kLimit, {}});
    }
    request.may_have_effect = true;
    if (!recorder_.Announce(alias, renewed_at, now)) {
      renewer_.RenewNow(now);
      return std::nullopt;
    }
  }
  core::Command command = request.command;
  if (has_target && !request.remote_floor_raised) {
    // The domain is in this region, so its floor has raised this log's own tokens.
    std::get<core::SetAlias>(command.body).floor = core::kTokenMax;
  }
  recorder_.Propose(std::move(command), request.Await([](AdminRequest& same, engine::Reply& reply) {
    const bool failed = std::holds_alternative<Error>(reply.answer);
    (failed ? same.response : same.alias_response) = std::move(reply.answer);
  }));
  return std::nullopt;
}

// Protected resources have seen the tokens of the local namespace, so the domain's tokens must be
// raised above them first, with headroom for what this region grants meanwhile. Returns whether
// that is done.
bool AliasHandler::RaiseTargetFloor(AdminRequest& request, core::SetAlias& alias, TierTxn& txn,
                                    BootTime now) {
  constexpr core::Token kHeadroom = core::Token{1} << 22U;
  if (request.remote_floor_raised) {
    return true;
  }
  const core::Domain* domain = local_.topology().FindDomain(core::DomainOf(alias.target));
  HF_CHECK(domain != nullptr, "the log knows the domain of an alias's target");
  alias.floor = alias.floor != 0 ? alias.floor : local_.machine().last_token() + kHeadroom;
  const core::Region* owner = local_.topology().FindRegion(domain->owner);
  if (owner == nullptr || owner->name == local_.name()) {
    return RaiseTokenFloor(local_, tier_.latest(), domain->name, alias.floor, txn);
  }
  core::SteerRegions raise;
  raise.verb = core::SteerVerb::kRaiseFloor;
  raise.domain = domain->name;
  raise.floor = alias.floor;
  client_.Send(*owner, core::Command{request.command.principal, {}, raise}, now + tier_.validity(),
               request.Await([](AdminRequest& same, engine::Reply& reply) {
                 const auto* steered = OutcomeIn<core::Steered>(reply);
                 same.may_have_effect = false;
                 same.remote_floor_raised =
                     steered != nullptr && steered->result == core::SteerResult::kDone;
                 if (!same.remote_floor_raised) {
                   same.response = same.MakeFailure(
                       "the region that owns the domain has not confirmed the change");
                 }
               }));
  return false;
}

}  // namespace holdfast::region
