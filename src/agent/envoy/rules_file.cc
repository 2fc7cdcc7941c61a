// Validates the YAML of rule files and builds the rule tree from it.
#include "agent/envoy/rules_file.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <initializer_list>
#include <iterator>
#include <limits>
#include <map>
#include <optional>
#include <system_error>
#include <utility>

#include <fmt/format.h>
#include <yaml-cpp/yaml.h>

#include "absl/strings/ascii.h"
#include "agent/quota/limit_response.h"
#include "service/core/checks.h"

namespace holdfast::envoy {
namespace {

// These limits stop a YAML alias that contains itself.
constexpr std::size_t kDepthMax = 32;
constexpr std::size_t kDescriptorsMax = 100'000;

using Fields = std::map<std::string, YAML::Node, std::less<>>;

// A list of descriptors that is still to be read, with the context of its parent.
struct List {
  YAML::Node descriptors;
  Rules::NodeId parent = Rules::kRoot;
  std::vector<std::string> keys;
  PoolName pool;  // The default pool name, for rules that name none.
};

// Reads one YAML document. It continues after a mistake and reports the first one at the end.
class Reader {
 public:
  Reader(const std::string& file, Rules& rules) : file_(file), rules_(rules) {}

  Status Read(const YAML::Node& document);

 private:
  void Fail(const YAML::Node& node, const std::string& limit, const std::string& message);
  Fields FieldsOf(const YAML::Node& node, const std::string& what,
                  std::initializer_list<std::string_view> known);
  std::string Text(const Fields& fields, std::string_view name);
  bool Flag(const Fields& fields, std::string_view name);

  void ReadDescriptor(const YAML::Node& node, const List& list);
  void ReadPool(const YAML::Node& node, const Fields& fields, const std::vector<std::string>& keys,
                Rule& rule);
  void ReadLimit(const YAML::Node& node, Rule& rule);
  void ReadReplaces(const YAML::Node& node, Rule& rule);
  std::string WhereOf(const YAML::Node& node) const {
    return fmt::format("{}:{}", file_, node.Mark().line + 1);
  }

  const std::string& file_;
  Rules& rules_;
  std::vector<List> lists_;  // The lists that are still to be read.
  std::size_t descriptors_ = 0;
  std::optional<Error> error_;
};

void Reader::Fail(const YAML::Node& node, const std::string& limit, const std::string& message) {
  if (!error_) {
    error_ = InvalidArgument("rules", limit, WhereOf(node) + ": " + message);
  }
}

// Returns the fields of a map, omitting those without a value, such as a bare "descriptors:".
Fields Reader::FieldsOf(const YAML::Node& node, const std::string& what,
                        std::initializer_list<std::string_view> known) {
  Fields fields;
  if (!node.IsMap()) {
    Fail(node, fmt::format("{}", fmt::join(known, ", ")), what + " must be a YAML mapping");
    return fields;
  }
  for (const auto& field : node) {
    const std::string name = field.first.IsScalar() ? field.first.Scalar() : "";
    if (std::find(known.begin(), known.end(), name) == known.end()) {
      Fail(field.first, fmt::format("{}", fmt::join(known, ", ")),
           fmt::format("{} has an unknown key {}", what, core::Quoted(name)));
    } else if (!field.second.IsNull() && !fields.emplace(name, field.second).second) {
      Fail(field.first, "once", fmt::format("{} has the key {} twice", what, name));
    }
  }
  return fields;
}

std::string Reader::Text(const Fields& fields, std::string_view name) {
  const auto found = fields.find(name);
  if (found == fields.end()) {
    return {};
  }
  if (!found->second.IsScalar()) {
    Fail(found->second, "a string", fmt::format("{} must be a string", name));
    return {};
  }
  return found->second.Scalar();
}

bool Reader::Flag(const Fields& fields, std::string_view name) {
  const auto found = fields.find(name);
  bool flag = false;
  if (found != fields.end() && !YAML::convert<bool>::decode(found->second, flag)) {
    Fail(found->second, "true or false", fmt::format("{} must be true or false", name));
  }
  return flag;
}

Status Reader::Read(const YAML::Node& document) {
  const Fields fields = FieldsOf(document, "the file", {"domain", "descriptors"});
  const std::string domain = Text(fields, "domain");
  if (domain.empty()) {
    Fail(document, "domain: NAME", "the domain is missing");
  }
  const auto node_id = rules_.Add(Rules::kRoot, domain, "");
  if (!node_id) {
    Fail(document, "each domain in one file",
         fmt::format("rules for the domain {} are already defined", core::Quoted(domain)));
  }
  if (const auto descriptors = fields.find("descriptors"); node_id && descriptors != fields.end()) {
    List list{.descriptors = descriptors->second, .parent = *node_id, .keys = {}, .pool = {}};
    list.pool.AddText("envoy/");
    list.pool.AddEscaped(domain);
    lists_.push_back(std::move(list));
  }
  while (!lists_.empty() && !error_) {
    const List list = std::move(lists_.back());
    lists_.pop_back();
    if (!list.descriptors.IsSequence()) {
      Fail(list.descriptors, "- key: KEY", "descriptors is not a list");
    }
    for (const YAML::Node& node : list.descriptors) {
      ReadDescriptor(node, list);
    }
  }
  return error_ ? Status(*error_) : Status();
}

void Reader::ReadDescriptor(const YAML::Node& node, const List& list) {
  const Fields fields =
      FieldsOf(node, "a descriptor",
               {"key", "value", "rate_limit", "descriptors", "shadow_mode", "detailed_metric",
                "value_to_metric", "share_threshold", "pool", "cost"});
  const std::string key = Text(fields, "key");
  const std::string value = Text(fields, "value");
  const bool shadow = Flag(fields, "shadow_mode");
  const bool shares = Flag(fields, "share_threshold");
  const bool has_star = value.find('*') != std::string::npos;
  if (key.empty()) {
    return Fail(node, "key: KEY", "a descriptor has no key");
  }
  if (shares && !has_star) {
    return Fail(node, "a value with *", "share_threshold applies only to values that contain *");
  }
  if (list.keys.size() == kDepthMax || ++descriptors_ > kDescriptorsMax) {
    return Fail(node, fmt::format("{} levels, {} descriptors", kDepthMax, kDescriptorsMax),
                "there are too many descriptors, or they are nested too deeply");
  }
  const auto node_id = rules_.Add(list.parent, key, value);
  if (!node_id) {
    return Fail(node, "once", fmt::format("the descriptor {} {} is defined twice", key, value));
  }
  List children{.descriptors = {}, .parent = *node_id, .keys = list.keys, .pool = list.pool};
  children.keys.push_back(key);
  children.pool.AddText("/");
  children.pool.AddEscaped(key);
  children.pool.AddText("/");
  if (value.empty() || (has_star && !shares)) {
    children.pool.AddValue(list.keys.size(), key);
  } else {
    children.pool.AddEscaped(value);
  }
  // These two only affect the metrics of envoyproxy/ratelimit.
  Flag(fields, "detailed_metric");
  Flag(fields, "value_to_metric");
  if (fields.contains("rate_limit") || fields.contains("pool")) {
    Rule rule;
    rule.pool = children.pool;
    rule.shadow = shadow;
    rule.where = WhereOf(node);
    if (const auto limit = fields.find("rate_limit"); limit != fields.end()) {
      ReadLimit(limit->second, rule);
    }
    ReadPool(node, fields, children.keys, rule);
    rules_.Set(*node_id, std::move(rule));
  } else if (fields.contains("cost")) {
    Fail(node, "pool or rate_limit", "cost needs a pool or a rate_limit");
  }
  if (const auto descriptors = fields.find("descriptors"); descriptors != fields.end()) {
    children.descriptors.reset(descriptors->second);
    lists_.push_back(std::move(children));
  }
}

void Reader::ReadPool(const YAML::Node& node, const Fields& fields,
                      const std::vector<std::string>& keys, Rule& rule) {
  if (fields.contains("pool")) {
    Result<PoolName> pool = PoolName::Parse(Text(fields, "pool"), keys);
    if (!pool.ok()) {
      return Fail(fields.find("pool")->second, pool.error().limit, pool.error().message);
    }
    if (rule.kind != Rule::Kind::kPool) {
      return Fail(node, "a pool or no limit",
                  "pool cannot be combined with unlimited, or with a requests_per_unit of 0");
    }
    rule.pool = std::move(*pool);
  }
  if (fields.contains("cost")) {
    const Result<MilliTokens> cost = agent::ParseCost(Text(fields, "cost"));
    if (!cost.ok() || *cost == 0) {
      return Fail(fields.find("cost")->second, "tokens per hit, such as 1 or 2.5",
                  "cost must be a number of tokens above 0");
    }
    rule.cost = *cost;
  }
}

void Reader::ReadLimit(const YAML::Node& node, Rule& rule) {
  static const std::map<std::string, Unit, std::less<>> kUnits = {
      {"second", Unit::kSecond}, {"minute", Unit::kMinute}, {"hour", Unit::kHour},
      {"day", Unit::kDay},       {"week", Unit::kWeek},     {"month", Unit::kMonth},
      {"year", Unit::kYear}};
  const Fields fields =
      FieldsOf(node, "rate_limit", {"unit", "requests_per_unit", "unlimited", "name", "replaces"});
  rule.name = Text(fields, "name");
  if (const auto replaces = fields.find("replaces"); replaces != fields.end()) {
    ReadReplaces(replaces->second, rule);
  }
  std::string unit = Text(fields, "unit");
  const std::string requests = Text(fields, "requests_per_unit");
  if (Flag(fields, "unlimited")) {
    if (!unit.empty()) {
      return Fail(node, "unlimited or unit", "rate_limit cannot have both unlimited and unit");
    }
    rule.kind = Rule::Kind::kUnlimited;
    return;
  }
  absl::AsciiStrToLower(&unit);
  const auto known = kUnits.find(unit);
  if (known == kUnits.end()) {
    return Fail(node, "second, minute, hour, day, week, month or year",
                fmt::format("{} is not a valid unit for rate_limit", core::Quoted(unit)));
  }
  Limit limit{.requests = 0, .unit = known->second};
  const char* const end = requests.data() + requests.size();
  const auto [read_to, error] = std::from_chars(requests.data(), end, limit.requests);
  if (error != std::errc() || read_to != end) {
    return Fail(node, fmt::format("0 to {}", std::numeric_limits<std::uint32_t>::max()),
                fmt::format("requests_per_unit is {}, not a whole number", core::Quoted(requests)));
  }
  rule.limit = limit;
  if (limit.requests == 0) {
    rule.kind = Rule::Kind::kForbidden;
  }
}

void Reader::ReadReplaces(const YAML::Node& node, Rule& rule) {
  if (!node.IsSequence()) {
    return Fail(node, "- name: NAME", "replaces is not a list");
  }
  for (const YAML::Node& replaced : node) {
    const std::string name = Text(FieldsOf(replaced, "an entry of replaces", {"name"}), "name");
    if (name.empty() || name == rule.name) {
      Fail(replaced, "the name of another rate_limit",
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

Status ReadText(const RulesText& file, Rules& rules) {
  std::vector<YAML::Node> documents;
  try {
    documents = YAML::LoadAll(file.text);
  } catch (const YAML::Exception& exception) {
    const auto tab = LineWithTab(file.text);
    const std::size_t line = static_cast<std::size_t>(std::max(exception.mark.line, 0)) + 1;
    return InvalidArgument(
        "rules", tab ? "indentation with spaces" : "YAML",
        tab ? fmt::format("{}:{}: the line is indented with a tab", file.name, *tab)
            : fmt::format("{}:{}: invalid YAML: {}", file.name, line, exception.msg));
  }
  documents.erase(std::remove_if(documents.begin(), documents.end(),
                                 [](const YAML::Node& document) { return document.IsNull(); }),
                  documents.end());
  if (documents.empty()) {
    return InvalidArgument("rules", "domain: NAME", file.name + " is empty");
  }
  for (const YAML::Node& document : documents) {
    if (Status read = Reader(file.name, rules).Read(document); !read.ok()) {
      return read;
    }
  }
  return {};
}

Result<RulesText> TextOf(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::string text{std::istreambuf_iterator<char>(file), {}};
  if (!file.is_open() || file.bad()) {
    return InvalidArgument("rules", "a readable file or directory", "cannot read " + path);
  }
  return RulesText{path, std::move(text)};
}

}  // namespace

Result<Rules> ParseRules(const std::vector<RulesText>& files) {
  Rules rules;
  for (const RulesText& file : files) {
    if (const Status read = ReadText(file, rules); !read.ok()) {
      return read.error();
    }
  }
  return rules;
}

Result<Rules> ReadRules(const std::string& path) {
  std::vector<std::string> paths;
  std::error_code error;
  if (std::filesystem::is_directory(path, error)) {
    for (std::filesystem::directory_iterator entry(path, error), end; !error && entry != end;
         entry.increment(error)) {
      const std::filesystem::path& name = entry->path();
      const bool hidden = name.filename().string().starts_with('.');
      if (!hidden && (name.extension() == ".yaml" || name.extension() == ".yml")) {
        paths.push_back(name.string());
      }
    }
    std::sort(paths.begin(), paths.end());
    if (paths.empty()) {
      return InvalidArgument("rules", "*.yaml or *.yml", "there are no rule files in " + path);
    }
  } else {
    paths.push_back(path);
  }
  std::vector<RulesText> files;
  for (const std::string& each : paths) {
    Result<RulesText> file = TextOf(each);
    if (!file.ok()) {
      return file.error();
    }
    files.push_back(std::move(*file));
  }
  return ParseRules(files);
}

}  // namespace holdfast::envoy
