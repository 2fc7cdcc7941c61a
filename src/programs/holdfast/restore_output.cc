#include "programs/holdfast/restore_output.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "common/base/time_text.h"

namespace holdfast::cli {
namespace {

Object BlockRow(const std::string& name, const core::BlockTimes& times) {
  return {{"namespace", name},
          {"locks_ms", ToMillis(times.locks)},
          {"quota_ms", ToMillis(times.quota)}};
}

void AddBlocks(const core::BeginRecovery& blocks, Object& answer) {
  std::vector<Object> rows;
  for (const auto& [name, times] : blocks.namespaces) {
    rows.push_back(BlockRow(name, times));
  }
  rows.push_back(BlockRow("*", blocks.others));
  answer.push_back({"unblock",
                    "once all clients from before the loss have stopped, you can end a block early "
                    "with `holdfast namespace unblock NAME --reason TEXT`, or all with --all"});
  answer.push_back({"blocks", std::move(rows)});
}

void AddShortBlocks(const std::vector<core::ShortBlock>& blocks, Object& answer) {
  std::vector<Object> rows;
  for (const core::ShortBlock& block : blocks) {
    rows.push_back({{"namespace", block.name.empty() ? "*" : block.name},
                    {"covered_ms", ToMillis(block.covered)},
                    {"allowed_ms", ToMillis(block.allowed)}});
  }
  if (!rows.empty()) {
    answer.push_back({"warning",
                      "no Redis lock is known, so the blocks do not cover their expiries; if Redis "
                      "clients have since taken their first ones, run `holdfast recover` with "
                      "--block-for-policy before you start the service"});
  }
  answer.push_back({"short_blocks", std::move(rows), /*json_only=*/true});
}

void AddIdentities(const core::StateFacts& known, Object& answer) {
  std::vector<Object> rows;
  for (const core::IdentityRecord& identity : known.identities) {
    std::string tokens;
    for (const core::IdentityToken& token : identity.tokens) {
      tokens += (tokens.empty() ? "" : ",") + auth::TokenIdOf(token.hash);
    }
    if (!identity.removed) {
      rows.push_back({{"name", identity.name},
                      {"role", std::string(auth::NameOf(identity.rights.role))},
                      {"token_ids", tokens}});
    }
  }
  if (known.index > 0) {
    const std::string until = FormatRfc3339(known.last.time);
    answer.push_back({"known_until", until});
    answer.push_back({"access", "revocations and other changes to identities after " + until +
                                    " may be missing; repeat them with `holdfast identity`"});
  } else {
    answer.push_back({"access", "only the identities in the configuration file are left"});
  }
  answer.push_back({"identities", std::move(rows)});
}

}  // namespace

Object DescribeState(const core::Machine& machine) {
  const auto counts = std::get<core::CountsView>(machine.Answer(core::GetCounts{}, machine.now()));
  const auto listed =
      std::get<core::NamespacesView>(machine.Answer(core::ListNamespaces{}, machine.now()));
  std::string names;
  for (const core::NamespaceView& each : listed.namespaces) {
    names += (names.empty() ? "" : ",") + each.name;
  }
  const core::StateFacts facts = core::StateFacts::Of(machine);
  return {{"time", FormatRfc3339(facts.last.time)},
          {"last_index", facts.index},
          {"last_token", Token(facts.last.token)},
          {"namespaces", names},
          {"locks", counts.holds},
          {"sessions", counts.sessions},
          {"identities", std::int64_t{std::ranges::count(facts.identities, false,
                                                         &core::IdentityRecord::removed)}}};
}

Object DescribeDecision(const core::RecoveryDecision& decision, const restore::Findings& backups) {
  Object answer;
  if (decision.floor.estimate.has_value()) {
    answer.push_back(
        {"estimated_token_floor", Token(*decision.floor.estimate), /*json_only=*/true});
  }
  answer.push_back({"estimate_note", decision.floor.explanation});
  if (!backups.newest_path.empty()) {
    answer.push_back({"newest_backup", backups.newest_path});
  }
  if (decision.state_time.has_value()) {
    answer.push_back({"state_time", FormatRfc3339(*decision.state_time)});
  } else if (!backups.newest_path.empty()) {
    answer.push_back({"lost",
                      "no namespace, pool or lock is left; `holdfast restore` of the newest backup "
                      "would keep them"});
  }
  AddShortBlocks(decision.short_blocks, answer);
  AddBlocks(decision.known.blocks, answer);
  AddIdentities(decision.known, answer);
  std::vector<Object> skipped;
  for (const auto& [path, reason] : backups.skipped) {
    skipped.push_back({{"file", path}, {"reason", reason}});
  }
  answer.push_back({"skipped", std::move(skipped)});
  return answer;
}

}  // namespace holdfast::cli
