// Speaks only TLS_AES_128_GCM_SHA256 with X25519 and an ECDSA certificate, as Go's client does with
// a cluster from `init`. OpenSSL supplies the primitives.
#include "tools/bench/fleet_tls.h"

#include <utility>

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/ssl.h>

#include "common/base/check.h"

namespace holdfast::bench {
namespace {

using namespace std::string_literals;

constexpr std::size_t kSecretBytes = 32;  // This is also the size of a hash and of a key share.
constexpr std::size_t kTagBytes = 16;

unsigned char* AsOctets(std::string& text) {
  return reinterpret_cast<unsigned char*>(text.data());
}

const unsigned char* AsOctets(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

// Returns `content` after its length, which is a big-endian number of `width` bytes.
std::string WithLength(std::size_t width, std::string_view content) {
  std::string bytes;
  for (; width > 0; --width) {
    bytes += static_cast<char>(content.size() >> (8 * (width - 1)));
  }
  return bytes.append(content);
}

std::size_t ReadLength(std::string_view bytes) {
  std::size_t length = 0;
  for (const char byte : bytes) {
    length = length << 8U | static_cast<unsigned char>(byte);
  }
  return length;
}

std::string Sha256Of(std::string_view text) {
  std::string hash(kSecretBytes, '\0');
  EVP_Digest(text.data(), text.size(), AsOctets(hash), nullptr, EVP_sha256(), nullptr);
  return hash;
}

// This is also HKDF-Extract.
std::string HmacOf(std::string_view key, std::string_view text) {
  std::string mac(kSecretBytes, '\0');
  HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), AsOctets(text), text.size(),
       AsOctets(mac), nullptr);
  return mac;
}

std::string ExpandLabel(std::string_view secret, const char* label, std::string_view context,
                        std::size_t size = kSecretBytes) {
  const std::string info =
      "\0"s + static_cast<char>(size) + WithLength(1, "tls13 "s + label) + WithLength(1, context);
  return HmacOf(secret, info + '\1').substr(0, size);
}

// Returns the next stage of the key schedule.
std::string NextSecret(std::string_view secret, std::string_view input) {
  return HmacOf(ExpandLabel(secret, "derived", Sha256Of("")), input);
}

// The key share is the curve's base point. The shared secret then equals the server's own share,
// which the client does not have to compute.
std::string MakeClientHello() {
  const std::string share = '\x09' + std::string(kSecretBytes - 1, '\0');
  const std::string x25519 = "\x00\x1d"s;
  const std::string extensions =
      "\x00\x2b"s + WithLength(2, WithLength(1, "\x03\x04")) +  // supported_versions
      "\x00\x0a"s + WithLength(2, WithLength(2, x25519)) +      // supported_groups
      "\x00\x0d"s + WithLength(2, WithLength(2, "\x04\x03")) +  // signature_algorithms
      "\x00\x33"s + WithLength(2, WithLength(2, x25519 + WithLength(2, share)));  // key_share
  // The legacy version, a random value, no session, one cipher suite and no compression.
  const std::string fields = "\x03\x03" + Sha256Of(share) + WithLength(1, "") +
                             WithLength(2, "\x13\x01") + WithLength(1, "\0"s);
  return char{SSL3_MT_CLIENT_HELLO} + WithLength(3, fields + WithLength(2, extensions));
}

// Encrypts or decrypts a record in place, between its header and its tag. Returns whether the tag
// of a decrypted record is right.
bool ProtectRecord(std::string& record, std::string_view key, std::string_view nonce, bool seals) {
  static EVP_CIPHER* const aes = EVP_CIPHER_fetch(nullptr, "AES-128-GCM", nullptr);
  static EVP_CIPHER_CTX* const cipher = EVP_CIPHER_CTX_new();
  unsigned char* content = AsOctets(record) + SSL3_RT_HEADER_LENGTH;
  unsigned char* tag = AsOctets(record) + record.size() - kTagBytes;
  int size = 0;
  EVP_CipherInit_ex(cipher, aes, nullptr, AsOctets(key), AsOctets(nonce), seals ? 1 : 0);
  EVP_CipherUpdate(cipher, nullptr, &size, AsOctets(record), SSL3_RT_HEADER_LENGTH);
  EVP_CipherUpdate(cipher, content, &size, content, static_cast<int>(tag - content));
  return (seals || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_AEAD_SET_TAG, kTagBytes, tag) == 1) &&
         EVP_CipherFinal_ex(cipher, tag, &size) == 1 &&
         (!seals || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_AEAD_GET_TAG, kTagBytes, tag) == 1);
}

std::string MakeRecord(char type, std::string_view content) {
  return type + "\x03\x03"s + WithLength(2, content);
}

}  // namespace

FleetTls::Direction::Direction(std::string traffic_secret)
    : secret(std::move(traffic_secret)),
      key(ExpandLabel(secret, "key", "", 16)),
      iv(ExpandLabel(secret, "iv", "", 12)) {}

std::string FleetTls::Direction::TakeNonce() {
  std::string nonce = iv;
  std::uint64_t rest = sequence++;
  for (auto byte = nonce.rbegin(); rest > 0; ++byte, rest >>= 8U) {
    *byte = static_cast<char>(static_cast<unsigned char>(*byte) ^ rest);
  }
  return nonce;
}

FleetTls::FleetTls() : transcript_(MakeClientHello()) {
  outgoing_ = MakeRecord(SSL3_RT_HANDSHAKE, transcript_);
}

bool FleetTls::Receive(std::string_view bytes, std::string& plaintext) {
  incoming_.append(bytes);
  while (incoming_.size() >= SSL3_RT_HEADER_LENGTH) {
    const std::size_t size = SSL3_RT_HEADER_LENGTH + ReadLength(incoming_.substr(3, 2));
    if (incoming_.size() < size) {
      break;
    }
    if (!ReadRecord(std::string_view(incoming_).substr(0, size), plaintext)) {
      return false;
    }
    incoming_.erase(0, size);
  }
  return true;
}

bool FleetTls::ReadRecord(std::string_view record, std::string& plaintext) {
  if (record[0] == SSL3_RT_CHANGE_CIPHER_SPEC) {
    return true;
  }
  if (handshake_secret_.empty()) {
    return record[0] == SSL3_RT_HANDSHAKE && ReadServerHello(record.substr(SSL3_RT_HEADER_LENGTH));
  }
  std::string content(record);
  if (content.size() <= SSL3_RT_HEADER_LENGTH + kTagBytes ||
      !ProtectRecord(content, read_.key, read_.TakeNonce(), /*seals=*/false)) {
    return false;
  }
  content = content.substr(0, content.size() - kTagBytes).substr(SSL3_RT_HEADER_LENGTH);
  const char type = content.back();  // The server does not pad its records.
  content.pop_back();
  if (type == SSL3_RT_APPLICATION_DATA) {
    plaintext += content;
  } else if (type == SSL3_RT_HANDSHAKE && !is_established_) {
    ReadHandshake(content);
  }
  return type != SSL3_RT_ALERT;
}

bool FleetTls::ReadServerHello(std::string_view message) {
  // The extension key_share has a fixed beginning, up to the share itself.
  const std::string key_share = "\x00\x33\x00\x24\x00\x1d\x00\x20"s;
  const std::size_t found = message.find(key_share);
  if (found == std::string_view::npos) {
    return false;
  }
  const std::string_view shared = message.substr(found + key_share.size(), kSecretBytes);
  parsed_ = transcript_.append(message).size();
  const std::string zeros(kSecretBytes, '\0');
  handshake_secret_ = NextSecret(HmacOf(zeros, zeros), shared);
  const std::string hash = Sha256Of(transcript_);
  read_ = Direction(ExpandLabel(handshake_secret_, "s hs traffic", hash));
  write_ = Direction(ExpandLabel(handshake_secret_, "c hs traffic", hash));
  return true;
}

// Skips all messages up to the server's Finished, and answers that.
void FleetTls::ReadHandshake(std::string_view messages) {
  transcript_.append(messages);
  char type = 0;
  while (type != SSL3_MT_FINISHED) {
    const std::string_view rest = std::string_view(transcript_).substr(parsed_);
    if (rest.size() < SSL3_HM_HEADER_LENGTH ||
        rest.size() < SSL3_HM_HEADER_LENGTH + ReadLength(rest.substr(1, 3))) {
      return;
    }
    type = rest[0];
    parsed_ += SSL3_HM_HEADER_LENGTH + ReadLength(rest.substr(1, 3));
  }
  const std::string hash = Sha256Of(std::exchange(transcript_, {}));
  const std::string proof = HmacOf(ExpandLabel(write_.secret, "finished", ""), hash);
  WriteRecord(SSL3_RT_HANDSHAKE, char{SSL3_MT_FINISHED} + WithLength(3, proof));
  const std::string master = NextSecret(handshake_secret_, std::string(kSecretBytes, '\0'));
  read_ = Direction(ExpandLabel(master, "s ap traffic", hash));
  write_ = Direction(ExpandLabel(master, "c ap traffic", hash));
  is_established_ = true;
}

void FleetTls::Send(std::string_view plaintext) {
  HF_CHECK(is_established_ && plaintext.size() <= SSL3_RT_MAX_PLAIN_LENGTH, "one record is sent");
  WriteRecord(SSL3_RT_APPLICATION_DATA, plaintext);
}

void FleetTls::WriteRecord(char type, std::string_view content) {
  std::string record = MakeRecord(SSL3_RT_APPLICATION_DATA,
                                  std::string(content) + type + std::string(kTagBytes, '\0'));
  const bool is_sealed = ProtectRecord(record, write_.key, write_.TakeNonce(), /*seals=*/true);
  HF_CHECK(is_sealed, "OpenSSL has AES-GCM");
  outgoing_ += record;
}

}  // namespace holdfast::bench
