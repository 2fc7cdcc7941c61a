#include "common/base/names.h"

#include <algorithm>

namespace holdfast::names {
namespace {

bool IsLowerOrDigit(char c) {
  return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
}

// Describes a character that a name may not contain.
std::string NameOfCharacter(char c) {
  if (c >= 'A' && c <= 'Z') {
    return std::string("a capital letter, ") + c;
  }
  if (c == ' ') {
    return "a space";
  }
  const auto byte = static_cast<unsigned char>(c);
  return byte < 0x20 || byte == 0x7f ? "a control character"
         : byte >= 0x80              ? "a non-ASCII character"
                                     : std::string("the character ") + c;
}

// Returns the reason as words that follow the name in a message, or nothing if the name is valid.
std::string WhyNoResource(std::string_view resource) {
  if (resource.empty() || resource.size() > kResourceBytesMax) {
    return resource.empty() ? "is empty" : "is too long";
  }
  for (const char c : resource) {
    if (!IsLowerOrDigit(c) && std::string_view("._:-/").find(c) == std::string_view::npos) {
      return "has " + NameOfCharacter(c);
    }
  }
  if (!IsLowerOrDigit(resource.front())) {
    return "begins with " + NameOfCharacter(resource.front());
  }
  if (resource.back() == '/') {
    return "ends with a slash";
  }
  for (std::size_t start = 0; start <= resource.size();) {
    const std::size_t end = std::min(resource.find('/', start), resource.size());
    const std::string_view segment = resource.substr(start, end - start);
    if (segment.empty()) {
      return "has two consecutive slashes";
    }
    if (segment == "." || segment == "..") {
      return "has the segment " + std::string(segment);
    }
    start = end + 1;
  }
  return {};
}

constexpr const char* kLabelLimit =
    "1 to 63 lower-case letters, digits and - (a letter or digit first)";

// Does the same for a name without a dot.
std::string WhyNoLabel(std::string_view name) {
  const auto* const bad =
      std::find_if(name.begin(), name.end(), [](char c) { return !IsLowerOrDigit(c) && c != '-'; });
  return name.empty()                       ? "is empty"
         : name.size() > kNamespaceBytesMax ? "is too long"
         : bad != name.end()                ? "has " + NameOfCharacter(*bad)
         : !IsLowerOrDigit(name.front())    ? "begins with " + NameOfCharacter(name.front())
                                            : "";
}

}  // namespace

std::string Quoted(std::string_view text) {
  std::string quoted = "\"";
  for (const char c : text.substr(0, 64)) {
    quoted.push_back(c >= ' ' && c <= '~' && c != '"' ? c : '?');
  }
  return quoted + (text.size() > 64 ? "...\"" : "\"");
}

Status ValidateResource(std::string_view resource) {
  // Every request is checked, and many names have nothing but letters.
  if (!resource.empty() && resource.size() <= kResourceBytesMax &&
      std::ranges::all_of(resource, IsLowerOrDigit)) {
    return {};
  }
  const std::string why = WhyNoResource(resource);
  if (why.empty()) {
    return {};
  }
  return InvalidArgument(
      "resource", "1 to 255 lower-case letters, digits and . _ : - / (a letter or digit first)",
      "resource " + Quoted(resource) + " " + why);
}

Status ValidateLabel(std::string_view name, const char* field) {
  const std::string why = WhyNoLabel(name);
  return why.empty() ? Status()
                     : InvalidArgument(field, kLabelLimit,
                                       std::string(field) + " " + Quoted(name) + " " + why);
}

Status ValidateNamespace(std::string_view name) {
  // Every request is checked, and most names have nothing but letters.
  if (!name.empty() && name.size() <= kNamespaceBytesMax &&
      std::all_of(name.begin(), name.end(), [](char c) { return IsLowerOrDigit(c); })) {
    return {};
  }
  const std::string_view domain = DomainOf(name);
  if (domain.empty() || name.size() > kNamespaceBytesMax) {
    return ValidateLabel(name, "namespace");
  }
  std::string why = WhyNoLabel(domain);
  if (why.empty()) {
    why = WhyNoLabel(name.substr(domain.size() + 1));
  }
  if (why.empty()) {
    return {};
  }
  std::string limit = "DOMAIN.NAME, each ";
  limit += kLabelLimit;
  return InvalidArgument("namespace", limit, "a part of namespace " + Quoted(name) + " " + why);
}

}  // namespace holdfast::names
