// The types with which an administrator manages identities. proto/holdfast/v1/identities.proto says
// what each call does.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "holdfast/inspection.h"
#include "holdfast/time.h"

namespace holdfast::client {

// Each call reads `name`, `reason` and the fields that its request in the API has. An absent right
// keeps its value, or has its default in a new identity.
struct IdentityRequest {
  std::string name;
  std::optional<std::string> role = {};                      // "reader", "user" or "admin"
  std::optional<std::vector<std::string>> namespaces = {};   // An empty list means all.
  std::optional<std::vector<CallerInfo::Right>> allow = {};  // An empty list means all.
  std::optional<bool> scripts = {};
  std::optional<bool> any_address = {};
  // The token's SHA-256 in hexadecimal digits. To revoke a token, its ID is enough.
  std::string token_sha256 = {};
  bool update = false;
  std::string reason = {};
};

struct IdentityInfo {
  struct Token {
    std::string id;
    std::optional<WallTime> added_at;  // A token in a file has none.
    std::string sha256 = {};           // Nor has it this, with which a token can be copied.
  };
  CallerInfo caller;  // Its name, role and limits.
  bool scripts = true;
  bool any_address = false;
  std::vector<Token> tokens;  // The oldest is first.
  bool removed = false;
  bool in_file =
      false;  // Whether it is in the responding node's configuration, and not in the log.
  std::optional<WallTime> changed_at = {};  // An identity in a file has none.
};

struct IdentityResult {
  bool changed = false;
  IdentityInfo identity;
};

}  // namespace holdfast::client
