#include "common/base/id.h"

#include <sys/random.h>

#include "common/base/check.h"
#include "common/base/hex.h"
#include "common/base/sha256.h"

namespace holdfast {
namespace {

// A veiled id is this and the bytes of the fingerprint.
constexpr std::string_view kVeil = "veiled-id:";

template <std::size_t N>
std::string HexOf(const std::array<std::uint8_t, N>& bytes, std::size_t count) {
  std::string text(2 * count, '0');
  EncodeHex(std::span(bytes).first(count), text.data());
  return text;
}

}  // namespace

std::string ToHex(const Id128& id) {
  return HexOf(id, id.size());
}

std::optional<Id128> ParseId(std::string_view text) {
  Id128 id{};
  return DecodeHex(text, id) ? std::optional(id) : std::nullopt;
}

std::string Fingerprint(std::string_view capability) {
  return HexOf(Sha256(capability), 6);
}

std::string Fingerprint(const Id128& id) {
  if (std::memcmp(id.data(), kVeil.data(), kVeil.size()) == 0) {
    return ToHex(id).substr(2 * kVeil.size());
  }
  return Fingerprint(ToHex(id));
}

Id128 Veiled(const Id128& id) {
  Id128 veiled{};
  if (!IsZero(id)) {
    std::memcpy(veiled.data(), kVeil.data(), kVeil.size());
    std::memcpy(&veiled[kVeil.size()], Sha256(ToHex(id)).data(), veiled.size() - kVeil.size());
  }
  return veiled;
}

Id128 Hash128(std::string_view bytes) {
  const auto digest = Sha256(bytes);
  Id128 hash{};
  std::memcpy(hash.data(), digest.data(), hash.size());
  return hash;
}

Id128 RandomId() {
  // One system call for many ids. 256 bytes are never interrupted or short (getrandom(2)).
  thread_local std::array<std::uint8_t, 256> pool;
  thread_local std::size_t used = pool.size();
  if (used == pool.size()) {
    HF_CHECK(getrandom(pool.data(), pool.size(), 0) == static_cast<ssize_t>(pool.size()),
             "getrandom failed");
    used = 0;
  }
  Id128 id{};
  std::memcpy(id.data(), pool.data() + used, id.size());
  std::memset(pool.data() + used, 0, id.size());
  used += id.size();
  return id;
}

}  // namespace holdfast
