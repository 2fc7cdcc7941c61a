// Divides the takes of each turn among the connections of a RESP front.
#include "service/front/resp/take_pacer.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"

namespace holdfast::resp {

void TakePacer::Count(Usage& usage) {
  HF_CHECK(HasRoom(usage), "a connection takes no more than its share of a turn");
  if (usage.turn != turn_) {
    usage = {.turn = turn_};
    ++connections_;
  }
  ++usage.takes;
  ++takes_;
}

bool TakePacer::EndTurn() {
  share_ = kTakesPerTurn / std::max<std::size_t>(std::exchange(connections_, 0), 1);
  takes_ = 0;
  ++turn_;
  const std::vector<std::function<void()>> wakes = std::exchange(wakes_, {});
  for (const std::function<void()>& wake : wakes) {
    wake();
  }
  return !wakes.empty();
}

}  // namespace holdfast::resp
