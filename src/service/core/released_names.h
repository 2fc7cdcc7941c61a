// The one list of names that released programs spell differently from docs/reference/semantics.md.
// Those outputs keep their spelling. Everything new uses one name everywhere.
#pragma once

#include <string_view>

namespace holdfast::core {

struct ReleasedName {
  std::string_view name;
  std::string_view released;
};

// Outcomes in the audit log.
inline constexpr ReleasedName kAuditNames[] = {
    {"KEPT", "ALIVE"},
    {"NOT_KEPT", "NOT_ALIVE"},
};
// Commands in `holdfast journal inspect`.
inline constexpr ReleasedName kInspectNames[] = {
    {"open_session", "session_open"},       {"keep_alive", "session_keepalive"},
    {"close_session", "session_close"},     {"create_namespace", "namespace_create"},
    {"set_namespace", "namespace_set"},     {"delete_namespace", "namespace_delete"},
    {"set_feature_level", "feature_level"},
};
// Keys of RESP replies.
inline constexpr ReleasedName kRespNames[] = {{"resource", "name"}};
// Kinds of events in the API of gRPC and HTTP, and in `holdfast watch`. They are generated from the
// .proto files; a test compares.
inline constexpr ReleasedName kWatchNames[] = {
    {"REVOKING", "REVOKED"},
    {"CONFIRMED", "RENEWED_CONFIRMED"},
};

template <std::size_t kSize>
constexpr std::string_view NameIn(const ReleasedName (&names)[kSize], std::string_view name) {
  for (const ReleasedName& known : names) {
    if (known.name == name) {
      return known.released;
    }
  }
  return name;
}

}  // namespace holdfast::core
