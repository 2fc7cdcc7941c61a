#include "common/base/lock_name.h"

#include <algorithm>
#include <array>
#include <utility>

#include "common/base/check.h"
#include "common/base/hex.h"
#include "common/base/percent_decode.h"
#include "common/base/sha256.h"
#include "common/base/utf8.h"

namespace holdfast {
namespace {

// An error message quotes at most this many bytes of a name.
constexpr std::size_t kQuotedBytesMax = 64;

bool IsLetterOrDigit(char c) {
  return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
}

bool MayStay(std::string_view key, std::size_t at) {
  const char c = key[at];
  if (IsLetterOrDigit(c)) {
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

// Returns whether the text is its own key and its own name in every spelling.
bool IsPlain(std::string_view text) {
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (!IsLetterOrDigit(text[at]) && !MayStay(text, at)) {
      return false;
    }
  }
  return true;
}

void AppendHex(std::string& text, unsigned char byte) {
  text += kHexAlphabet[byte / 16];
  text += kHexAlphabet[byte % 16];
}

void AppendEscape(std::string& text, char byte) {
  text += '%';
  AppendHex(text, static_cast<unsigned char>(byte));
}

// Cuts UTF-8 text that is longer than `bytes_max` between two characters, and appends "...".
std::string Abbreviate(std::string text, std::size_t bytes_max) {
  if (text.size() <= bytes_max) {
    return text;
  }
  std::size_t size = bytes_max;
  while (size > 0 && (static_cast<unsigned char>(text[size]) & 0xc0U) == 0x80U) {
    --size;
  }
  text.resize(size);
  return text + "...";
}

// Returns the error for a name or prefix. `why` follows the quoted text in the message.
Error InvalidName(const char* field, std::string_view text, const std::string& why) {
  const std::string quoted =
      Abbreviate(ReadableLockName(text.substr(0, kLockNameBytesMax)), kQuotedBytesMax);
  return InvalidArgument(field, "1 to 1024 bytes of UTF-8 without control characters",
                         std::string(field) + " \"" + quoted + "\" " + why);
}

// Returns the bytes that a name or prefix stands for.
Result<std::string> DecodeInput(std::string_view text, const char* field) {
  // A text of this length is too long whatever it decodes to, so it is not copied.
  if (text.size() > kLockNameBytesMax) {
    return InvalidName(field, text, "is too long");
  }
  if (!IsPrintable(text)) {
    return InvalidName(field, text, IsUtf8(text) ? "has a control character" : "is not UTF-8");
  }
  std::string key = KeyOfLockName(text);
  if (key.size() > kLockKeyBytesMax) {
    return InvalidName(field, text, "is too long: it has " + std::to_string(key.size()) + " bytes");
  }
  return key;
}

// Escapes the beginning of a longer key. A slash or a dot at its end therefore stays as it is.
std::string EscapeBeginning(const std::string& beginning) {
  std::string escaped = LockNameOfKey(beginning + 'x');
  escaped.pop_back();
  return escaped;
}

// Returns whether the text is the beginning of an escaped name. It may end within an escape.
bool BeginsEscapedName(std::string_view text) {
  if (text.ends_with('%')) {
    text.remove_suffix(1);
  } else if (text.size() >= 2 && text[text.size() - 2] == '%' &&
             kHexAlphabet.find(text.back()) != std::string_view::npos) {
    text.remove_suffix(2);
  }
  const std::string key = KeyOfLockName(text);
  return LockNameOfKey(key) == text || EscapeBeginning(key) == text;
}

}  // namespace

std::string LockNameOfKey(std::string_view key) {
  if (IsPlain(key)) {
    return std::string(key);
  }
  std::string name;
  name.reserve(key.size());
  for (std::size_t at = 0; at < key.size(); ++at) {
    if (MayStay(key, at)) {
      name += key[at];
    } else {
      AppendEscape(name, key[at]);
    }
  }
  return name;
}

std::string KeyOfLockName(std::string_view name) {
  return PercentDecode(name).text;
}

std::string ReadableNameOfKey(std::string_view key) {
  std::string name;
  name.reserve(key.size());
  while (!key.empty()) {
    const std::size_t size = key.front() == '%' ? 0 : PrintableLength(key);
    if (size == 0) {
      AppendEscape(name, key.front());
    } else {
      name += key.substr(0, size);
    }
    key.remove_prefix(std::max<std::size_t>(size, 1));
  }
  return name;
}

std::string FenceNameOfKey(std::string_view key) {
  if (std::string escaped = LockNameOfKey(key); escaped.size() <= kShortLockNameBytesMax) {
    return escaped;
  }
  std::string name = ReadableNameOfKey(key);
  // HTTP removes the white space at the end of a header's value.
  if (name.ends_with(' ')) {
    name.pop_back();
    AppendEscape(name, ' ');
  }
  return name.size() <= kShortLockNameBytesMax ? name : DigestNameOfKey(key);
}

std::string DigestNameOfKey(std::string_view key) {
  return "sha256:" + Sha256Hex(key);
}

bool IsEscapedLockName(std::string_view name) {
  if (name.empty() || name.size() > kLockNameBytesMax) {
    return false;
  }
  if (IsPlain(name)) {
    return name.size() <= kLockKeyBytesMax;
  }
  const std::string key = KeyOfLockName(name);
  return key.size() <= kLockKeyBytesMax && LockNameOfKey(key) == name;
}

Result<std::string> ParseLockName(std::string_view text, const char* field) {
  if (text.empty()) {
    return InvalidName(field, text, "is empty");
  }
  if (text.size() <= kLockKeyBytesMax && IsPlain(text)) {
    return std::string(text);
  }
  const Result<std::string> key = DecodeInput(text, field);
  if (!key.ok()) {
    return key.error();
  }
  return LockNameOfKey(*key);
}

Result<std::string> ParseLockPrefix(std::string_view text, const char* field) {
  const Result<std::string> key = DecodeInput(text, field);
  if (!key.ok()) {
    return key.error();
  }
  return BeginsEscapedName(text) ? std::string(text) : EscapeBeginning(*key);
}

std::string EscapedLockName(std::string_view name) {
  Result<std::string> escaped = ParseLockName(name);
  return escaped.ok() ? std::move(*escaped) : std::string(name);
}

std::string EscapedLockPrefix(std::string_view prefix) {
  Result<std::string> escaped = ParseLockPrefix(prefix);
  return escaped.ok() ? std::move(*escaped) : std::string(prefix);
}

std::string ReadableLockName(std::string_view name) {
  return IsPlain(name) ? std::string(name) : ReadableNameOfKey(KeyOfLockName(name));
}

std::string AbbreviatedLockName(std::string_view name) {
  return Abbreviate(ReadableLockName(name), kShortLockNameBytesMax);
}

std::string FenceOfSlot(std::uint64_t token, std::string_view name, std::uint32_t slot) {
  return std::to_string(token) + '@' +
         FenceNameOfKey(KeyOfLockName(name) + '/' + std::to_string(slot));
}

std::string FenceOfLock(std::uint64_t token, std::string_view name) {
  std::string fence = std::to_string(token);
  fence += '@';
  if (name.size() <= kShortLockNameBytesMax && IsPlain(name)) {
    fence += name;
  } else {
    fence += FenceNameOfKey(KeyOfLockName(name));
  }
  return fence;
}

}  // namespace holdfast
