// Converts the entries of `limits` to definitions of token buckets and windows.
#include "agent/envoy/local_limits.h"

#include <algorithm>
#include <optional>

#include "common/base/names.h"
#include "common/cmdline/quota_text.h"

namespace holdfast::envoy {
namespace {

Result<std::string> ParseLocalLimitName(const std::string& text) {
  if (const Status valid = names::ValidateResource(text); !valid.ok()) {
    return InvalidArgument("name", valid.error().limit,
                           names::Quoted(text) + " is not a valid pool name");
  }
  if (text.starts_with(core::kOnDemandPrefix)) {
    return InvalidArgument("name", "a name that does not begin with auto/",
                           "names that begin with auto/ are reserved for pools created on demand");
  }
  return text;
}

std::optional<MilliTokens> ReadTokensField(const Fields& fields, const std::string& name,
                                           MilliTokens least, YamlReader& yaml) {
  return yaml.Parsed<MilliTokens>(
      fields, name, [&](const std::string& text) { return cli::ParseTokens(name, text, least); });
}

// Reads `rate` and `burst` for a token bucket, or `limit` for a window.
core::LimitSpec ReadLimitSize(const YAML::Node& node, const Fields& fields, YamlReader& yaml) {
  const auto rate = yaml.Parsed<cli::ExactRate>(fields, "rate", [](const std::string& text) {
    return cli::ParseExactRateOrZero("rate", text);
  });
  const auto window = yaml.Parsed<cli::WindowLimit>(fields, "limit", [](const std::string& text) {
    return cli::ParseWindowLimitOrZero("limit", text);
  });
  const std::optional<MilliTokens> burst = ReadTokensField(fields, "burst", kOneToken, yaml);
  if (rate.has_value() == window.has_value()) {
    yaml.Fail(node, "rate: 100/min for a token bucket, or limit: 1000/day for a window",
              "a local limit needs either rate or limit");
    return {};
  }
  if (rate) {
    return {.tokens = rate->tokens,
            .period = rate->period,
            .burst = burst.value_or(rate->tokens == 0 ? 0 : std::max(rate->tokens, kOneToken))};
  }
  // The burst is kept, so that core::Check() reports it.
  return {.tokens = window->rate.tokens,
          .period = window->months == 0 ? window->rate.period : 0,
          .burst = burst.value_or(0),
          .window = window->months == 0   ? core::WindowKind::kFixed
                    : window->months == 1 ? core::WindowKind::kMonth
                                          : core::WindowKind::kYear};
}

void ReadLocalLimit(const YAML::Node& node, YamlReader& yaml,
                    std::map<std::string, LocalLimit>& limits) {
  const Fields fields = yaml.FieldsOf(node, "a local limit",
                                      {"name", "rate", "burst", "limit", "window_offset", "per_key",
                                       "max_debt", "allow_refund", "shadow"});
  const auto name = yaml.Parsed<std::string>(fields, "name", ParseLocalLimitName);
  if (!name) {
    return yaml.Fail(node, "name: NAME", "a local limit has no name");
  }
  core::LimitSpec spec = ReadLimitSize(node, fields, yaml);
  const auto offset = yaml.Parsed<std::int64_t>(
      fields, "window_offset",
      [](const std::string& text) { return cli::ParseOffset("window_offset", text); });
  spec.window_offset = offset.value_or(0);
  spec.per_key = yaml.Flag(fields, "per_key");
  spec.max_debt = ReadTokensField(fields, "max_debt", 0, yaml);
  spec.allow_refund = yaml.Flag(fields, "allow_refund");
  spec.shadow = yaml.Flag(fields, "shadow");
  if (const Status valid = core::Check(spec); !valid.ok()) {
    const Error& error = valid.error();
    // The file writes the tokens and the period as one field.
    const std::string size = fields.contains("rate") ? "rate" : "limit";
    const std::string field = fields.contains(error.field) ? error.field : size;
    return yaml.Fail(fields.contains(field) ? fields.at(field) : node, error.limit,
                     field + ": " + error.message);
  }
  const auto [earlier, is_new] = limits.emplace(*name, LocalLimit{spec, yaml.WhereOf(node)});
  if (!is_new) {
    yaml.Fail(node, "each name once",
              "name: the local limit " + *name + " is already defined at " + earlier->second.where);
  }
}

}  // namespace

void ReadLocalLimits(const YAML::Node& list, YamlReader& yaml,
                     std::map<std::string, LocalLimit>& limits) {
  if (!list.IsSequence()) {
    return yaml.Fail(list, "- name: NAME", "limits is not a list");
  }
  for (const YAML::Node& node : list) {
    ReadLocalLimit(node, yaml, limits);
  }
}

}  // namespace holdfast::envoy
