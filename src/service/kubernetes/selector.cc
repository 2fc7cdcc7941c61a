#include "service/kubernetes/selector.h"

#include <algorithm>
#include <utility>

#include <absl/strings/ascii.h>

#include "common/base/names.h"
#include "common/base/text.h"

namespace holdfast::kubernetes {
namespace {

constexpr std::size_t kObjectNameBytesMax = 253;
constexpr std::size_t kLabelBytesMax = 63;

bool IsAlphanumeric(char c) {
  return absl::ascii_isalnum(static_cast<unsigned char>(c));
}

// Whether the text begins and ends with a letter or digit, and has only those and `inner` between.
bool IsWord(std::string_view text, std::string_view inner) {
  return !text.empty() && IsAlphanumeric(text.front()) && IsAlphanumeric(text.back()) &&
         std::all_of(text.begin(), text.end(), [&](char c) {
           return IsAlphanumeric(c) || inner.find(c) != std::string_view::npos;
         });
}

// Removes the key or value at the start of `rest`, with the blanks around it, and returns it.
std::string TakeWord(std::string_view& rest) {
  rest = Trim(rest);
  const std::string_view word = rest.substr(0, rest.find_first_of(" \t,=!()"));
  rest = Trim(rest.substr(word.size()));
  return std::string(word);
}

bool TakeSymbol(std::string_view& rest, std::string_view symbol) {
  if (!rest.starts_with(symbol)) {
    return false;
  }
  rest = Trim(rest.substr(symbol.size()));
  return true;
}

Error SelectorError(const std::string& message) {
  return InvalidArgument("selector", "a Kubernetes selector", message);
}

}  // namespace

bool IsObjectName(std::string_view name) {
  if (name.empty() || name.size() > kObjectNameBytesMax || name.back() == '.' ||
      Lower(name) != name) {
    return false;
  }
  while (!name.empty()) {
    if (!IsWord(CutAt(name, '.'), "-")) {
      return false;
    }
  }
  return true;
}

bool IsLabelValue(std::string_view value) {
  return value.empty() || (value.size() <= kLabelBytesMax && IsWord(value, "-_."));
}

bool IsLabelKey(std::string_view key) {
  if (key.find('/') != std::string_view::npos && !IsObjectName(CutAt(key, '/'))) {
    return false;
  }
  return !key.empty() && IsLabelValue(key);
}

Result<std::vector<Selector::Requirement>> Selector::ParseRequirements(std::string_view text) {
  std::vector<Requirement> requirements;
  std::string_view rest = Trim(text);
  bool valid = true;
  for (bool more = !rest.empty(); more && valid; more = TakeSymbol(rest, ",")) {
    Requirement& requirement = requirements.emplace_back();
    requirement.negated = TakeSymbol(rest, "!");
    requirement.key = TakeWord(rest);
    valid = IsLabelKey(requirement.key);
    if (requirement.negated || rest.empty() || rest.front() == ',') {
      continue;
    }
    requirement.negated = TakeSymbol(rest, "!=");
    if (requirement.negated || TakeSymbol(rest, "==") || TakeSymbol(rest, "=")) {
      requirement.values.push_back(TakeWord(rest));
      continue;
    }
    const std::string operation = TakeWord(rest);
    requirement.negated = operation == "notin";
    valid = valid && (requirement.negated || operation == "in") && TakeSymbol(rest, "(");
    do {
      requirement.values.push_back(TakeWord(rest));
    } while (TakeSymbol(rest, ","));
    valid = valid && TakeSymbol(rest, ")");
  }
  if (!valid || !rest.empty()) {
    return SelectorError("cannot parse the selector " + names::Quoted(text));
  }
  return requirements;
}

Result<Selector> Selector::Parse(std::string_view labels, std::string_view fields) {
  auto of_labels = ParseRequirements(labels);
  auto of_fields = ParseRequirements(fields);
  if (!of_labels.ok() || !of_fields.ok()) {
    return of_labels.ok() ? of_fields.error() : of_labels.error();
  }
  for (const Requirement& field : *of_fields) {
    if ((field.key != "metadata.name" && field.key != "metadata.namespace") ||
        field.values.size() != 1) {
      return SelectorError(
          "a field selector can only compare metadata.name or metadata.namespace with a value");
    }
  }
  Selector selector;
  selector.labels_ = std::move(*of_labels);
  selector.fields_ = std::move(*of_fields);
  return selector;
}

bool Selector::Requirement::IsMetBy(const Labels& labels) const {
  const auto label = labels.find(key);
  const bool found =
      label != labels.end() &&
      (values.empty() || std::find(values.begin(), values.end(), label->second) != values.end());
  return found != negated;
}

bool Selector::Matches(std::string_view name_space, std::string_view name,
                       const Labels& labels) const {
  const auto all_met = [](const std::vector<Requirement>& requirements, const Labels& actual) {
    return std::all_of(requirements.begin(), requirements.end(),
                       [&](const Requirement& one) { return one.IsMetBy(actual); });
  };
  return all_met(labels_, labels) &&
         all_met(fields_, {{"metadata.namespace", std::string(name_space)},
                           {"metadata.name", std::string(name)}});
}

std::string Selector::RequiredName() const {
  for (const Requirement& field : fields_) {
    if (field.key == "metadata.name" && !field.negated && IsObjectName(field.values.front())) {
      return field.values.front();
    }
  }
  return {};
}

}  // namespace holdfast::kubernetes
