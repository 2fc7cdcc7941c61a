// Validates the YAML of rule files and builds the rule tree from it.
#include "agent/envoy/rules_file.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <filesystem>
#include <limits>
#include <optional>
#include <system_error>
#include <utility>

#include <fmt/format.h>

#include "agent/envoy/local_limits.h"
#include "agent/envoy/on_demand.h"
#include "agent/envoy/yaml_reader.h"
#include "common/base/text.h"
#include "common/base/text_file.h"
#include "service/core/checks.h"

namespace holdfast::envoy {
namespace {

// These limits stop a YAML alias that contains itself.
constexpr std::size_t kDepthMax = 32;
constexpr std::size_t kDescriptorsMax = 100'000;
constexpr std::size_t kRulesFileBytesMax = std::size_t{64} << 20U;

// envoyproxy/ratelimit accepts each of its keys at any level, and ignores a misplaced one.
const YamlReader::Names kRatelimitKeys = {"domain",
                                          "key",
                                          "value",
                                          "descriptors",
                                          "rate_limit",
                                          "unit",
                                          "unlimited",
                                          "name",
                                          "requests_per_unit",
                                          "replaces",
                                          "shadow_mode",
                                          "quota_mode",
                                          "detailed_metric",
                                          "value_to_metric",
                                          "share_threshold",
                                          "metadata"};

// A list of descriptors that is still to be read, with the context of its parent.
struct List {
  YAML::Node descriptors;
  Rules::NodeId parent = Rules::kRoot;
  std::vector<std::string> keys;
  PoolName leased_pool;     // The pool of a leased rule that names none.
  PoolName on_demand_path;  // It identifies a central or local rule, whatever the request's values.
  PoolName on_demand_key;   // The values that vary between the requests of such a rule.

  // Returns the context below a descriptor. If `varies`, each value has its own bucket.
  List Below(Rules::NodeId id, const std::string& key, const std::string& value, bool varies) const;
};

List List::Below(Rules::NodeId id, const std::string& key, const std::string& value,
                 bool varies) const {
  List below{{}, id, keys, leased_pool, on_demand_path, on_demand_key};
  below.keys.push_back(key);
  for (PoolName* const name : {&below.leased_pool, &below.on_demand_path}) {
    name->AddText("/");
    name->AddEscaped(key);
    name->AddText("/");
  }
  if (!value.empty()) {
    below.on_demand_path.AddEscaped(value);
  }
  if (varies) {
    below.leased_pool.AddValue(keys.size(), key);
    below.on_demand_path.AddText(":any");  // No escaped value contains this.
    below.on_demand_key.AddText(on_demand_key.IsFixed() ? "" : ",");
    below.on_demand_key.AddValue(keys.size(), key);
  } else {
    below.leased_pool.AddEscaped(value);
  }
  return below;
}

// Reads one YAML document.
class Reader {
 public:
  Reader(const std::string& file, Rules& rules) : yaml_(file, rules.warnings), rules_(rules) {}

  // The local limits of all documents are read first, because any rule may name one as its pool.
  Status ReadLimits(const YAML::Node& document);
  Status ReadDomain(const YAML::Node& document, const RuleSettings& defaults);

 private:
  RuleSettings ReadSettings(const Fields& fields, const RuleSettings& inherited);
  void ReadDescriptor(const YAML::Node& node, const List& list);
  Rule ReadRule(const YAML::Node& node, const Fields& fields, const List& context);
  void ReadPool(const YAML::Node& node, const Fields& fields, const std::vector<std::string>& keys,
                Rule& rule);
  void ChoosePoolMode(const Fields& fields, Rule& rule);
  void ReadLimit(const YAML::Node& node, Rule& rule);
  void ReadReplaces(const YAML::Node& node, Rule& rule);

  YamlReader yaml_;
  Rules& rules_;
  Fields document_;
  RuleSettings settings_;    // The settings of the document.
  std::vector<List> lists_;  // The lists that are still to be read.
  std::size_t descriptors_ = 0;
};

Status Reader::ReadLimits(const YAML::Node& document) {
  document_ =
      yaml_.FieldsOf(document, "the file",
                     {"domain", "descriptors", "limits", "mode", "on_unavailable", "allow_refund"},
                     kRatelimitKeys);
  if (const auto limits = document_.find("limits"); limits != document_.end()) {
    ReadLocalLimits(limits->second, yaml_, rules_.local_limits);
  }
  return yaml_.status();
}

Status Reader::ReadDomain(const YAML::Node& document, const RuleSettings& defaults) {
  const std::string domain = yaml_.Text(document_, "domain");
  if (domain.empty()) {
    // Every key other than `limits` applies to the rules of a domain.
    if (document_.size() != 1 || !document_.contains("limits")) {
      yaml_.Fail(document, "domain: NAME", "the domain is missing");
    }
    return yaml_.status();
  }
  settings_ = ReadSettings(document_, defaults);
  rules_.domains.emplace(domain, settings_);
  const auto node_id = rules_.Add(Rules::kRoot, domain, "");
  if (!node_id) {
    yaml_.Fail(document, "each domain in one file",
               fmt::format("rules for the domain {} are already defined", core::Quoted(domain)));
  } else if (const auto found = document_.find("descriptors"); found != document_.end()) {
    List list{found->second, *node_id, {}, {}, OnDemandPrefix(domain), {}};
    list.leased_pool.AddText("envoy/");
    list.leased_pool.AddEscaped(domain);
    lists_.push_back(std::move(list));
  }
  while (!lists_.empty() && yaml_.status().ok()) {
    const List list = std::move(lists_.back());
    lists_.pop_back();
    if (!list.descriptors.IsSequence()) {
      yaml_.Fail(list.descriptors, "- key: KEY", "descriptors is not a list");
      break;
    }
    for (const YAML::Node& node : list.descriptors) {
      ReadDescriptor(node, list);
    }
  }
  return yaml_.status();
}

RuleSettings Reader::ReadSettings(const Fields& fields, const RuleSettings& inherited) {
  const auto mode = yaml_.Parsed<limits::Mode>(
      fields, "mode", [](const std::string& text) { return limits::ParseMode(text, "mode"); });
  const auto on_unavailable = yaml_.Parsed<OnUnavailable>(
      fields, "on_unavailable",
      [](const std::string& text) { return ParseOnUnavailable(text, "on_unavailable"); });
  return {.mode = mode.value_or(inherited.mode),
          .on_unavailable = on_unavailable.value_or(inherited.on_unavailable),
          .allow_refund = yaml_.Flag(fields, "allow_refund", inherited.allow_refund),
          .counts_refused = inherited.counts_refused};
}

void Reader::ReadDescriptor(const YAML::Node& node, const List& list) {
  const Fields fields =
      yaml_.FieldsOf(node, "a descriptor",
                     {"key", "value", "rate_limit", "descriptors", "shadow_mode", "quota_mode",
                      "detailed_metric", "value_to_metric", "share_threshold", "metadata", "pool",
                      "pool_key", "cost", "charge", "mode", "on_unavailable", "allow_refund"},
                     kRatelimitKeys);
  const std::string key = yaml_.Text(fields, "key");
  const std::string value = yaml_.Text(fields, "value");
  const bool shares = yaml_.Flag(fields, "share_threshold");
  const bool has_star = value.find('*') != std::string::npos;
  if (key.empty()) {
    return yaml_.Fail(node, "key: KEY", "a descriptor has no key");
  }
  if (shares && !has_star) {
    return yaml_.Fail(node, "a value with *",
                      "share_threshold applies only to values that contain *");
  }
  if (list.keys.size() == kDepthMax || ++descriptors_ > kDescriptorsMax) {
    return yaml_.Fail(node, fmt::format("{} levels, {} descriptors", kDepthMax, kDescriptorsMax),
                      "there are too many descriptors, or they are nested too deeply");
  }
  const auto node_id = rules_.Add(list.parent, key, value);
  if (!node_id) {
    return yaml_.Fail(node, "once",
                      fmt::format("the descriptor {} {} is defined twice", key, value));
  }
  List children = list.Below(*node_id, key, value, value.empty() || (has_star && !shares));
  // These are validated even where they have no effect. The last two only affect the metrics of
  // envoyproxy/ratelimit.
  for (const char* const name :
       {"shadow_mode", "quota_mode", "detailed_metric", "value_to_metric"}) {
    yaml_.Flag(fields, name);
  }
  if (fields.contains("rate_limit") || fields.contains("pool")) {
    rules_.Set(*node_id, ReadRule(node, fields, children));
  } else {
    for (const std::string name :
         {"cost", "pool_key", "charge", "mode", "on_unavailable", "allow_refund"}) {
      if (fields.contains(name)) {
        yaml_.Fail(node, "pool or rate_limit", name + " needs a pool or a rate_limit");
      }
    }
  }
  if (const auto descriptors = fields.find("descriptors"); descriptors != fields.end()) {
    children.descriptors.reset(descriptors->second);
    lists_.push_back(std::move(children));
  }
}

Rule Reader::ReadRule(const YAML::Node& node, const Fields& fields, const List& context) {
  Rule rule;
  rule.settings = ReadSettings(fields, settings_);
  rule.shadow = yaml_.Flag(fields, "shadow_mode");
  rule.quota_mode = yaml_.Flag(fields, "quota_mode");
  rule.charge = yaml_.Flag(fields, "charge");
  rule.where = yaml_.WhereOf(node);
  if (const auto limit = fields.find("rate_limit"); limit != fields.end()) {
    ReadLimit(limit->second, rule);
  }
  if (const auto cost = fields.find("cost"); cost != fields.end()) {
    const Result<MilliTokens> tokens = limits::ParseCost(yaml_.Text(fields, "cost"));
    if (tokens.ok() && *tokens > 0) {
      rule.cost = *tokens;
    } else {
      yaml_.Fail(cost->second, "tokens per hit, such as 1 or 2.5",
                 "cost must be a number of tokens above 0");
    }
  }
  if (fields.contains("pool")) {
    ReadPool(node, fields, context.keys, rule);
  } else if (const auto key = fields.find("pool_key"); key != fields.end()) {
    yaml_.Fail(key->second, "together with pool", "pool_key needs a pool");
  } else if (rule.settings.mode == limits::Mode::kLeased) {
    rule.pool = context.leased_pool;
  } else if (rule.kind == Rule::Kind::kPool && rule.limit) {
    rule.key = context.on_demand_key;
    DefineOnDemand(context.on_demand_path, rule);
  }
  return rule;
}

void Reader::ReadPool(const YAML::Node& node, const Fields& fields,
                      const std::vector<std::string>& keys, Rule& rule) {
  Result<PoolName> pool = PoolName::Parse(yaml_.Text(fields, "pool"), keys);
  if (!pool.ok()) {
    return yaml_.Fail(fields.at("pool"), pool.error().limit, pool.error().message);
  }
  if (rule.kind != Rule::Kind::kPool) {
    return yaml_.Fail(node, "a pool or no limit",
                      "pool cannot be combined with unlimited, or with a requests_per_unit of 0");
  }
  rule.pool = std::move(*pool);
  const auto key = yaml_.Parsed<PoolName>(
      fields, "pool_key", [&](const std::string& text) { return PoolName::ParseKey(text, keys); });
  rule.key = key.value_or(PoolName());
  if (fields.contains("on_unavailable") && rule.settings.on_unavailable == OnUnavailable::kAllow) {
    yaml_.Fail(fields.at("on_unavailable"), "deny or error",
               "on_unavailable: only the pool's own setting can admit requests of a rule with a "
               "pool");
  }
  if (fields.contains("allow_refund")) {
    yaml_.Fail(fields.at("allow_refund"), "none together with pool",
               "allow_refund: the pool's own setting applies to a rule with a pool");
  }
  ChoosePoolMode(fields, rule);
}

// Works out which mode the pool of a rule should have, and checks what the files say about it.
void Reader::ChoosePoolMode(const Fields& fields, Rule& rule) {
  using limits::Mode;
  const std::string pool = rule.pool.ToString();
  const bool has_key = !rule.key.ToString().empty();
  const auto local = rules_.local_limits.find(pool);
  Mode expected = rule.settings.mode;
  if (local != rules_.local_limits.end()) {
    expected = Mode::kLocal;
    if (local->second.spec.per_key != has_key) {
      yaml_.Fail(
          fields.at("pool"), "pool_key if and only if the limit is per key",
          fmt::format("pool_key: the local limit {} is {}per key", pool, has_key ? "not " : ""));
    }
  } else if (expected == Mode::kLocal ? rule.pool.IsFixed() : has_key) {
    expected = Mode::kCentral;
  }
  if (fields.contains("mode") && expected != rule.settings.mode) {
    yaml_.Fail(fields.at("mode"), limits::ModeName(expected),
               expected == Mode::kLocal ? fmt::format("mode: {} is a local limit", pool)
               : rule.settings.mode == Mode::kLocal
                   ? fmt::format("mode: no entry of limits has the name {}", pool)
                   : "mode: a leased pool cannot have a pool_key");
  }
  rule.settings.mode = expected;
}

void Reader::ReadLimit(const YAML::Node& node, Rule& rule) {
  const Fields fields = yaml_.FieldsOf(
      node, "rate_limit", {"unit", "requests_per_unit", "unlimited", "name", "replaces"},
      kRatelimitKeys);
  rule.name = yaml_.Text(fields, "name");
  if (const auto replaces = fields.find("replaces"); replaces != fields.end()) {
    ReadReplaces(replaces->second, rule);
  }
  const std::string unit = Lower(yaml_.Text(fields, "unit"));
  const std::string requests = yaml_.Text(fields, "requests_per_unit");
  if (yaml_.Flag(fields, "unlimited")) {
    if (!unit.empty()) {
      return yaml_.Fail(node, "unlimited or unit",
                        "rate_limit cannot have both unlimited and unit");
    }
    rule.kind = Rule::Kind::kUnlimited;
    return;
  }
  const auto* const known = std::ranges::find(kUnitLengths, unit, &UnitLength::name);
  if (known == kUnitLengths.end()) {
    return yaml_.Fail(node, "second, minute, hour, day, week, month or year",
                      fmt::format("{} is not a valid unit for rate_limit", core::Quoted(unit)));
  }
  Limit limit{.requests = 0, .unit = known->unit};
  std::string digits = requests;
  std::erase(digits, '_');  // YAML 1.1 allows 10_000.
  const char* const end = digits.data() + digits.size();
  const auto [read_to, error] = std::from_chars(digits.data(), end, limit.requests);
  if (error != std::errc() || read_to != end) {
    return yaml_.Fail(node, fmt::format("0 to {}", std::numeric_limits<std::uint32_t>::max()),
                      fmt::format("requests_per_unit is {}, {}", core::Quoted(requests),
                                  error == std::errc::result_out_of_range ? "which is too large"
                                                                          : "not a whole number"));
  }
  rule.limit = limit;
  if (limit.requests == 0) {
    rule.kind = Rule::Kind::kForbidden;
  }
}

void Reader::ReadReplaces(const YAML::Node& node, Rule& rule) {
  if (!node.IsSequence()) {
    return yaml_.Fail(node, "- name: NAME", "replaces is not a list");
  }
  for (const YAML::Node& replaced : node) {
    const std::string name =
        yaml_.Text(yaml_.FieldsOf(replaced, "an entry of replaces", {"name"}), "name");
    if (name.empty() || name == rule.name) {
      yaml_.Fail(replaced, "the name of another rate_limit",
                 "an entry of replaces must name another rate_limit");
    }
    rule.replaces.push_back(name);
  }
}

// Finds a line that is indented with a tab. YAML forbids that, and the parser's message for it is
// obscure.
std::optional<std::size_t> LineWithTab(const std::string& text) {
  std::size_t number = 1;
  for (std::size_t at = 0; at < text.size(); ++number) {
    const std::size_t begin = std::min(text.find_first_not_of(' ', at), text.size());
    if (begin < text.size() && text[begin] == '\t') {
      return number;
    }
    at = std::min(text.find('\n', at), text.size() - 1) + 1;
  }
  return std::nullopt;
}

// YAML allows a carriage return alone as a line break, but the parser does not.
std::string WithLineFeeds(std::string text) {
  if (text.find('\n') == std::string::npos) {
    std::ranges::replace(text, '\r', '\n');
  }
  return text;
}

Result<std::vector<YAML::Node>> DocumentsOf(const RulesText& file) {
  const std::string text = WithLineFeeds(file.text);
  std::vector<YAML::Node> documents;
  try {
    documents = YAML::LoadAll(text);
  } catch (const YAML::Exception& exception) {
    const auto tab = LineWithTab(text);
    // Text that was copied from a web page often has these, and they look like spaces.
    const char* const hint =
        text.find("\xc2\xa0") == std::string::npos ? "" : "; the file contains a no-break space";
    const std::size_t line = static_cast<std::size_t>(std::max(exception.mark.line, 0)) + 1;
    return InvalidArgument(
        "rules", tab ? "indentation with spaces" : "YAML",
        tab ? fmt::format("{}:{}: the line is indented with a tab", file.name, *tab)
            : fmt::format("{}:{}: invalid YAML: {}{}", file.name, line, exception.msg, hint));
  }
  documents.erase(std::remove_if(documents.begin(), documents.end(),
                                 [](const YAML::Node& document) { return document.IsNull(); }),
                  documents.end());
  if (documents.empty()) {
    return InvalidArgument("rules", "domain: NAME", file.name + " is empty");
  }
  return documents;
}

Status CheckNoRuleIsLeased(const Rules& rules) {
  for (const Rule* const rule : rules.All()) {
    if (rule->kind == Rule::Kind::kPool && rule->settings.mode == limits::Mode::kLeased) {
      return InvalidArgument("rules", "together with --region, or --rules-mode central or local",
                             rule->where + ": the rule is leased, so --rules needs --region");
    }
  }
  return {};
}

Result<std::vector<std::string>> ListRulesFiles(const std::string& path) {
  std::error_code error;
  if (!std::filesystem::is_directory(path, error)) {
    return std::vector{path};
  }
  std::vector<std::string> paths;
  for (std::filesystem::directory_iterator entry(path, error), end; !error && entry != end;
       entry.increment(error)) {
    const std::filesystem::path& name = entry->path();
    std::error_code ignored;
    // Reading a pipe could block for ever.
    const bool skipped = name.filename().string().starts_with('.') || entry->is_other(ignored);
    if (!skipped && (name.extension() == ".yaml" || name.extension() == ".yml")) {
      paths.push_back(name.string());
    }
  }
  if (error) {
    return InvalidArgument("rules", "a readable file or directory",
                           "cannot read " + path + ": " + error.message());
  }
  if (paths.empty()) {
    return InvalidArgument("rules", "*.yaml or *.yml", "there are no rule files in " + path);
  }
  std::sort(paths.begin(), paths.end());
  return paths;
}

}  // namespace

Result<OnUnavailable> ParseOnUnavailable(std::string_view text, const std::string& field) {
  for (const auto& [name, value] :
       {std::pair("error", OnUnavailable::kError), std::pair("allow", OnUnavailable::kAllow),
        std::pair("deny", OnUnavailable::kDeny)}) {
    if (Lower(text) == name) {
      return value;
    }
  }
  return InvalidArgument(field, "error, allow or deny", core::Quoted(text) + " is not allowed");
}

Result<Rules> ParseRules(const std::vector<RulesText>& files, const RulesOptions& options) {
  Rules rules;
  std::vector<std::pair<Reader, YAML::Node>> documents;
  for (const RulesText& file : files) {
    const Result<std::vector<YAML::Node>> loaded = DocumentsOf(file);
    if (!loaded.ok()) {
      return loaded.error();
    }
    for (const YAML::Node& document : *loaded) {
      Reader& reader = documents.emplace_back(Reader(file.name, rules), document).first;
      if (const Status read = reader.ReadLimits(document); !read.ok()) {
        return read.error();
      }
    }
  }
  for (auto& [reader, document] : documents) {
    if (const Status read = reader.ReadDomain(document, options.defaults); !read.ok()) {
      return read.error();
    }
  }
  if (const Status valid = options.has_region ? Status() : CheckNoRuleIsLeased(rules);
      !valid.ok()) {
    return valid.error();
  }
  return rules;
}

Result<std::vector<RulesText>> ReadRulesFiles(const std::string& path) {
  const Result<std::vector<std::string>> paths = ListRulesFiles(path);
  if (!paths.ok()) {
    return paths.error();
  }
  std::vector<RulesText> files;
  for (const std::string& name : *paths) {
    Result<std::string> text = ReadTextFile(name, kRulesFileBytesMax);
    if (!text.ok()) {
      return InvalidArgument("rules", "a readable file or directory, at most 64 MiB a file",
                             text.error().message);
    }
    files.push_back({name, std::move(*text)});
  }
  return files;
}

}  // namespace holdfast::envoy
