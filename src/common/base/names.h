// The rules for the names of resources, namespaces and identities. The state machine and the
// settings of every program apply the same ones. docs/reference/semantics.md describes them for
// users.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "holdfast/result.h"

namespace holdfast::names {

inline constexpr std::size_t kResourceBytesMax = 255;
inline constexpr std::size_t kNamespaceBytesMax = 63;
inline constexpr std::size_t kPrincipalBytesMax = 255;

// Returns "eu" for the namespace "eu.equities", and an empty view for a namespace without a domain.
inline std::string_view DomainOf(std::string_view name_space) {
  const std::size_t dot = name_space.find('.');
  return name_space.substr(0, dot == std::string_view::npos ? 0 : dot);
}

// Each of these fails with kInvalidArgument and a message that names the offending character.
Status ValidateResource(std::string_view resource);
// Accepts NAME and DOMAIN.NAME.
Status ValidateNamespace(std::string_view name);
// Accepts a name without a dot, as regions, domains and agents have.
Status ValidateLabel(std::string_view name, const char* field);

// Quotes the start of a text for a message. Control bytes and bytes beyond ASCII are replaced, so
// that they cannot reach a terminal or a log.
std::string Quoted(std::string_view text);

}  // namespace holdfast::names
