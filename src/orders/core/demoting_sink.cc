// Recognizes the response of a promoted mirror.
#include "orders/core/demoting_sink.h"

#include <optional>

#include "common/base/value_text.h"
#include "orders/core/json.h"
#include "orders/core/recovery.h"

namespace holdfast::orders {
namespace {

struct PromotionNotice {
  std::string reason;
  std::string epoch;
  static void Fields(auto& self, auto& io) { io("reason", self.reason)("epoch", self.epoch); }
};

// Returns the epoch of the promotion if the response is that of a promoted mirror.
std::optional<std::uint64_t> GetPromotion(const Delivery& delivery) {
  if (delivery.status != 410) {
    return std::nullopt;
  }
  const Result<PromotionNotice> notice = FromJson<PromotionNotice>(delivery.body);
  return notice.ok() && notice->reason == kMirrorPromoted ? ParseCount(notice->epoch)
                                                          : std::nullopt;
}

}  // namespace

Task<Delivery> DemotingSink::Deliver(const OutgoingEvent& event) {
  if (store_.seal().role == Role::kHome) {
    Delivery delivery = co_await sink_.Deliver(event);
    const std::optional<std::uint64_t> promotion = GetPromotion(delivery);
    // After a failback both stores have been promoted, and the later promotion counts. The other
    // store is not gone, because it takes events again once it is demoted.
    if (promotion.value_or(0) <= static_cast<std::uint64_t>(store_.seal().promoted)) {
      delivery.gone = delivery.gone && !promotion.has_value();
      co_return delivery;
    }
    if (store_.seal().role == Role::kHome && !std::exchange(demoting_, true)) {
      const SealDecision decision{SealDecision::Action::kDemote, "relay",
                                  "the receiver of the events is a promoted mirror"};
      // If this fails, the next delivery tries again.
      [[maybe_unused]] const Status demoted =
          co_await CarryOutSealDecision(store_, audit_, decision);
      demoting_ = false;
    }
  }
  co_return Delivery{Delivery::Code::kFailed, "this store was demoted", Delivery::Load::kBusy};
}

}  // namespace holdfast::orders
