#include "tools/sim/recovery_operator.h"

#include <array>
#include <optional>
#include <string_view>

#include "common/base/value_text.h"

namespace holdfast::sim {
namespace {

// Returns the token that a refusal of a floor names.
std::optional<core::Token> ReadKnownToken(const Error& refusal) {
  std::string_view text = refusal.message;
  text = text.substr(0, text.find(" is known"));
  return ParseCount(text.substr(text.rfind(' ') + 1));
}

}  // namespace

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
  report = command(highest_token + kRoundUp);
  // An earlier recovery may have lifted the counter much further, without any grant since.
  const auto known = report.ok() ? std::nullopt : ReadKnownToken(report.error());
  return known.has_value() ? command(*known + kRoundUp) : report;
}

}  // namespace holdfast::sim
