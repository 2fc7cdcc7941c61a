#include "common/base/lock_name.h"

#include "common/base/percent_decode.h"

namespace holdfast {
namespace {

bool MayStay(std::string_view key, std::size_t at) {
  const char c = key[at];
  if ((c >= 'a' && c <= 'z') || (c >= '0' && c <= '9')) {
    return true;
  }
  if (at == 0) {
    return false;
  }
  const bool after_slash = key[at - 1] == '/';
  if (c == '/') {
    return !after_slash && at + 1 < key.size();
  }
  if (c == '.' && after_slash) {
    const std::string_view segment = key.substr(at, key.find('/', at) - at);
    return segment != "." && segment != "..";
  }
  return c == '.' || c == '_' || c == ':' || c == '-';
}

}  // namespace

std::string LockNameOfKey(std::string_view key) {
  constexpr std::string_view kHex = "0123456789abcdef";
  std::string name;
  name.reserve(key.size());
  for (std::size_t at = 0; at < key.size(); ++at) {
    const auto byte = static_cast<unsigned char>(key[at]);
    if (MayStay(key, at)) {
      name += key[at];
    } else {
      name += {'%', kHex[byte / 16], kHex[byte % 16]};
    }
  }
  return name;
}

std::string KeyOfLockName(std::string_view name) {
  return PercentDecode(name).text;
}

}  // namespace holdfast
