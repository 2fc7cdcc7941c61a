#include "tools/sim/recovery_operator.h"

#include <array>

namespace holdfast::sim {

Result<engine::ClusterRecoveryReport> RecoverAsOperator(Site& site, Dice& dice,
                                                        core::Token highest_token,
                                                        const RecoveryCommand& command) {
  const auto guesses = std::to_array<core::Token>({0, 0, 1, highest_token});
  const core::Token guess = guesses.at(dice.Below(guesses.size()));
  Result<engine::ClusterRecoveryReport> report = command(guess);
  if (report.ok() || report.error().field != "token_floor") {
    if (guess < highest_token) {
      site.Count("token floor derived");
    }
    return report;
  }
  site.Count("token floor required");
  // The command also rejects a floor below what etcd has reserved, so the operator rounds up.
  constexpr core::Token kRoundUp = core::Token{1} << 32U;
  return command(highest_token + kRoundUp);
}

}  // namespace holdfast::sim
