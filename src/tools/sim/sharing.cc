#include "tools/sim/sharing.h"

#include <map>
#include <string>
#include <utility>
#include <variant>

namespace holdfast::sim {
namespace {

void CountRefusal(Site& site, const core::Share& share, const core::Refused& refused) {
  if (refused.code != core::RefusalCode::kHeld || !refused.sharing.has_value()) {
    return;
  }
  const auto exceeds = [&](std::uint32_t limit) {
    return limit != 0 && refused.sharing->permits + share.permits > limit;
  };
  if (exceeds(share.limit)) {
    site.Count("request refused by its own limit");
  } else if (exceeds(refused.sharing->limit)) {
    site.Count("request refused by another holder's limit");
  } else if (!refused.limit.empty()) {
    site.Count("request refused by holders_per_resource");
  } else if (refused.queue_length > 0) {
    site.Count("reader refused behind a waiter");
  }
}

}  // namespace

std::optional<core::Share> DrawShare(Dice& dice, const std::string& resource) {
  const bool is_semaphore = resource != "r0";
  if (dice.OneIn(is_semaphore ? 10 : 4)) {
    return std::nullopt;
  }
  if (dice.OneIn(8) == is_semaphore) {
    return core::Share{};
  }
  const auto limit = static_cast<std::uint32_t>(dice.OneIn(2) ? 4 : 1 + dice.Below(6));
  const auto permits = static_cast<std::uint32_t>(dice.OneIn(5) ? 1 + dice.Below(limit) : 1);
  return core::Share{limit, permits};
}

std::uint32_t DrawHoldersPerResource(Dice& dice) {
  return dice.OneIn(3) ? static_cast<std::uint32_t>(1 + dice.Below(3))
                       : core::Policy{}.holders_per_resource;
}

void CountSharing(Site& site, const core::Batch& batch, const core::Applied& applied) {
  std::map<std::pair<std::string, std::string>, int> hand_overs;
  for (const core::Event& event : applied.events) {
    if (!event.shared.has_value() || event.kind != core::EventKind::kGranted) {
      continue;
    }
    ++site.counts()["shared grant"];
    if (event.cause == core::Cause::kHandedOver &&
        ++hand_overs[{event.name_space, event.resource}] == 2) {
      site.Count("hand-over to several readers");
    }
    // All lower slots are in use, and the other current holds are too few to have them.
    if (event.shared->slot.value_or(0) >= event.shared->holders) {
      site.Count("slot skipped in its lock-delay");
    }
  }
  for (std::size_t i = 0; i < batch.commands.size(); ++i) {
    const auto* acquire = std::get_if<core::Acquire>(&batch.commands[i].body);
    const auto* refused = std::get_if<core::Refused>(&applied.outcomes[i]);
    const auto* broken = std::get_if<core::Broken>(&applied.outcomes[i]);
    if (acquire != nullptr && acquire->share.has_value() && refused != nullptr) {
      CountRefusal(site, *acquire->share, *refused);
    } else if (broken != nullptr && broken->sharing.has_value() && broken->sharing->holders > 1) {
      site.Count(broken->holders.size() > 1 ? "several holders broken"
                                            : "one of several holders broken");
    }
  }
}

}  // namespace holdfast::sim
