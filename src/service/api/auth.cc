#include "service/api/auth.h"

#include <array>
#include <utility>

#include "common/base/text.h"

namespace holdfast::api {
namespace {

// The commands and queries whose method is not their own name in CamelCase.
constexpr auto kIrregularMethods = std::to_array<std::pair<std::string_view, const char*>>({
    {core::OpenSession::kFacts.name, "Open"},
    {core::CloseSession::kFacts.name, "Close"},
    {core::RenewQuota::kFacts.name, "Renew"},
    {core::LeaveQuota::kFacts.name, "Leave"},
    {core::SetAlias::kFacts.name, "AliasNamespace"},
    {core::ReadKeys::kFacts.name, "REDIS"},
    {core::ChangeKeys::kFacts.name, "REDIS"},
    {core::ScanKeys::kFacts.name, "REDIS"},
    {core::FlushKeys::kFacts.name, "REDIS"},
    {core::FindScript::kFacts.name, "REDIS"},
    {core::KeepScript::kFacts.name, "REDIS"},
});

std::string InCamelCase(std::string_view name) {
  std::string result;
  while (!name.empty()) {
    const std::string_view word = CutAt(name, '_');
    result.append(1, static_cast<char>(word.front() - 'a' + 'A')).append(word.substr(1));
  }
  return result;
}

}  // namespace

std::string AuditedMethodOf(const engine::Request& request, std::string_view called) {
  const auto* query = std::get_if<core::Query>(&request);
  const auto* get = std::get_if<core::GetNamespace>(query);
  if (get != nullptr && get->watches.has_value()) {
    return "Watch";
  }
  if (!called.empty() && (get != nullptr || std::get_if<core::GetCounts>(query) != nullptr)) {
    return std::string(called);
  }
  const auto* command = std::get_if<core::Command>(&request);
  const auto* broken = command == nullptr ? nullptr : std::get_if<core::Break>(&command->body);
  if (broken != nullptr && broken->token != 0) {
    return "BreakHolder";
  }
  if (const auto* check =
          command == nullptr ? nullptr : std::get_if<core::CheckRun>(&command->body);
      check != nullptr && check->call.has_value()) {
    return "CheckPeriod";
  }
  const std::string_view name =
      std::visit([](const auto& any) { return core::NameOf(any); }, request);
  for (const auto& [irregular, method] : kIrregularMethods) {
    if (name == irregular) {
      return method;
    }
  }
  return InCamelCase(name);
}

}  // namespace holdfast::api
