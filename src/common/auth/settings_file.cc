#include "common/auth/settings_file.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <toml++/toml.h>

#include "common/base/status_macros.h"
#include "common/base/text_file.h"
#include "common/base/value_text.h"
#include "common/net/listen.h"

namespace holdfast::auth {
namespace {

// Returns a scalar of the file as the text that a flag would have.
std::optional<std::string> TextOf(const toml::node& node) {
  if (const auto* text = node.as_string()) {
    return text->get();
  }
  if (const auto* flag = node.as_boolean()) {
    return flag->get() ? "true" : "false";
  }
  if (const auto* number = node.as_integer()) {
    return std::to_string(number->get());
  }
  return std::nullopt;
}

std::optional<Role> RoleNamed(std::string_view name) {
  for (const Role role : {Role::kReader, Role::kUser, Role::kAdmin}) {
    if (NameOf(role) == name) {
      return role;
    }
  }
  return std::nullopt;
}

Error BadIdentityKey(std::string_view key, std::string limit) {
  return InvalidArgument(fmt::format("identity.{}", key), limit,
                         fmt::format("identity.{} must be {}", key, limit));
}

// Accepts one string or a list of strings.
Status ReadTexts(std::string_view key, const toml::node& node, std::vector<std::string>& out) {
  if (node.is_string()) {
    out.push_back(node.as_string()->get());
    return {};
  }
  const toml::array* texts = node.as_array();
  if (texts == nullptr) {
    return BadIdentityKey(key, "a string or a list of strings");
  }
  for (const toml::node& text : *texts) {
    if (!text.is_string()) {
      return BadIdentityKey(key, "a string or a list of strings");
    }
    out.push_back(text.as_string()->get());
  }
  return {};
}

// Reads one table such as { prefix = "orders/", verbs = "lock" }.
Status ReadRight(const toml::node& node, Identity& identity) {
  constexpr const char* kForm = "{ prefix = \"TEXT\", verbs = \"lock\" or \"look\" }, or a list";
  const toml::table* table = node.as_table();
  Right right;
  for (const auto& [key, value] : table != nullptr ? *table : toml::table()) {
    const toml::value<std::string>* text = value.as_string();
    if (text != nullptr && key == "prefix") {
      right.prefix = text->get();
    } else if (text != nullptr && key == "verbs" && (*text == "lock" || *text == "look")) {
      right.locks = *text == "lock";
    } else {
      return BadIdentityKey("allow", kForm);
    }
  }
  if (table == nullptr) {
    return BadIdentityKey("allow", kForm);
  }
  identity.allow.push_back(std::move(right));
  return {};
}

Status ReadRights(const toml::node& node, Identity& identity) {
  const toml::array* rights = node.as_array();
  if (rights == nullptr) {
    return ReadRight(node, identity);
  }
  if (rights->empty()) {  // It would allow everything, which is not what its author expects.
    return BadIdentityKey("allow", "a list of at least one entry; omit it to allow all names");
  }
  for (const toml::node& right : *rights) {
    if (const Status read = ReadRight(right, identity); !read.ok()) {
      return read;
    }
  }
  return {};
}

Status ReadIdentityField(std::string_view key, const toml::node& node, Identity& identity) {
  if (key == "namespaces") {
    return node.is_array() ? ReadTexts(key, node, identity.namespaces)
                           : Status(BadIdentityKey(key, "a list of names"));
  }
  if (key == "scripts" || key == "any_address") {
    (key == "scripts" ? identity.scripts : identity.any_address) = node.value_or(true);
    return node.is_boolean() ? Status() : Status(BadIdentityKey(key, "true or false"));
  }
  if (key == "allow") {
    return ReadRights(node, identity);
  }
  if (key == "token_sha256" || key == "token_file") {
    return ReadTexts(key, node, key == "token_file" ? identity.token_file : identity.token_sha256);
  }
  const auto text = TextOf(node);
  if (!text.has_value()) {
    return BadIdentityKey(key, "a string");
  }
  if (key == "name") {
    identity.name = *text;
  } else if (key == "role" && RoleNamed(*text).has_value()) {
    identity.role = *RoleNamed(*text);
  } else if (key == "role") {
    return BadIdentityKey(key, "admin, user or reader");
  } else {
    return InvalidArgument(
        fmt::format("identity.{}", key),
        "name, role, token_sha256, token_file, namespaces, allow, scripts or any_address",
        fmt::format("unknown identity key {}; the keys are name, role, token_sha256, token_file, "
                    "namespaces, allow, scripts, any_address",
                    key));
  }
  return {};
}

Status ReadIdentities(const toml::node& node, std::vector<Identity>& identities) {
  const toml::array* tables = node.as_array();
  if (tables == nullptr) {
    return InvalidArgument("identity", "tables [[identity]]",
                           "identity must be written as [[identity]]");
  }
  for (const toml::node& item : *tables) {
    const toml::table* table = item.as_table();
    if (table == nullptr) {
      return InvalidArgument("identity", "tables [[identity]]",
                             "identity must be written as [[identity]]");
    }
    Identity identity;
    for (const auto& [key, value] : *table) {
      const Status status = ReadIdentityField(key.str(), value, identity);
      if (!status.ok()) {
        return status;
      }
    }
    identities.push_back(std::move(identity));
  }
  return {};
}

// Whether the setting has several values, which may be written as a list or with commas.
bool IsList(const std::string& key) {
  return key == "global.etcd" || key == "node.peers" || key.ends_with("endpoints") ||
         key.ends_with("addresses");
}

Status ReadNode(const std::string& key, const toml::node& node, const TakeSetting& take) {
  // An address may contain commas, so those of `events` are passed on one by one.
  if (std::vector<std::string> texts; key == "events" && ReadTexts(key, node, texts).ok()) {
    if (std::find(texts.begin(), texts.end(), "") != texts.end()) {
      return InvalidArgument(key, "URLs or files", "the list of events has an empty address");
    }
    for (const std::string& text : texts) {
      HF_RETURN_IF_ERROR(take(key, text));
    }
    return {};
  }
  std::optional<std::string> text = TextOf(node);
  if (std::vector<std::string> texts; IsList(key) && ReadTexts(key, node, texts).ok()) {
    text = fmt::format("{}", fmt::join(texts, ","));
  }
  if (!text.has_value()) {
    return InvalidArgument(
        key, "a string, a number or a boolean",
        "option " + key + " must be a string, a number or a boolean" +
            (node.is_array() ? "; write several values as one string, such as \"a,b\"" : ""));
  }
  return take(key, *text);
}

Status ReadSection(const std::string& name, const toml::table& section, const TakeSetting& take) {
  for (const auto& [inner_key, node] : section) {
    const std::string key = name + "." + std::string(inner_key.str());
    // Only [destination.NAME] is a table within a table.
    const toml::table* inner = name == "destination" ? node.as_table() : nullptr;
    const Status status = inner == nullptr ? ReadNode(key, node, take)
                          : inner->empty() ? take(key + ".address", "")
                                           : ReadSection(key, *inner, take);
    if (!status.ok()) {
      return status;
    }
  }
  return {};
}

Status ReadTable(const toml::table& table, std::vector<Identity>& identities,
                 const TakeSetting& take) {
  for (const auto& [key, node] : table) {
    const std::string name(key.str());
    Status status;
    if (name == "identity") {
      status = ReadIdentities(node, identities);
    } else if (const toml::table* inner = node.as_table()) {
      status = ReadSection(name, *inner, take);
    } else {
      status = ReadNode(name, node, take);
    }
    if (!status.ok()) {
      return status;
    }
  }
  return {};
}

}  // namespace

Status ReadSettingsFile(const std::string& path, std::vector<Identity>& identities,
                        const TakeSetting& take) {
  Result<std::string> read = ReadTextFile(path);
  if (!read.ok()) {
    return read.error().WithContext("the configuration");
  }
  std::string text = std::move(*read);
  if (text.starts_with("\xef\xbb\xbf")) {
    text.erase(0, 3);  // Some editors write a byte order mark.
  }
  try {
    const Status status = ReadTable(toml::parse(text, path), identities, take);
    return status.ok() ? status : Status(status.error().WithContext(path));
  } catch (const toml::parse_error& error) {
    return InvalidArgument("config", "TOML 1.0",
                           fmt::format("{}:{}:{}: {}", path, error.source().begin.line,
                                       error.source().begin.column, error.description()));
  }
}

Status CheckListener(const char* key, const std::string& address, const Protection& protection) {
  const std::size_t colon = address.rfind(':');
  const auto port =
      colon == std::string::npos ? std::nullopt : ParseCount(address.substr(colon + 1));
  if (colon == 0 || !port.has_value() || *port > std::numeric_limits<std::uint16_t>::max()) {
    return InvalidArgument(key, "HOST:PORT",
                           fmt::format("{} is \"{}\", must be HOST:PORT", key, address));
  }
  if (net::IsLoopback(address) || protection.waived) {
    return {};
  }
  if (!protection.tls) {
    return InvalidArgument(
        key, "a loopback address, or tls.cert and tls.key, or insecure",
        "other machines can reach " + address + ": set up TLS, or set insecure = true");
  }
  if (!protection.names) {
    return InvalidArgument(
        key, "a loopback address, or identities, or tls.client_ca, or insecure",
        "other machines can reach " + address +
            ": set up identities or client certificates, or set insecure = true");
  }
  return {};
}

}  // namespace holdfast::auth
