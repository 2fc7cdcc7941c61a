// Creates and examines keys and certificates. Every argument and result is PEM text.
#pragma once

#include <string>
#include <vector>

#include "common/base/time.h"
#include "holdfast/result.h"

namespace holdfast::tls {

// Returns an ECDSA key on the curve P-256.
Result<std::string> CreatePrivateKey();
// `pem` is a certificate or a private key.
Result<std::string> PublicKeyOf(const std::string& pem);
bool HaveSameKey(const std::string& pem, const std::string& other);

struct Authority {
  std::string certificate;
  std::string key;
};

// Returns the self-signed certificate of a CA that signs no other CA.
Result<std::string> CreateAuthorityCertificate(const std::string& name, const std::string& key,
                                               Duration life);

struct CertificateRequest {
  std::string public_key;
  std::string common_name;
  std::vector<std::string> hosts;  // DNS names and IP addresses.
  bool for_server = false;
  bool for_client = false;
  Duration life{};
};

// The certificate is valid from an hour ago, because the clock of its machine may be behind.
Result<std::string> IssueCertificate(const CertificateRequest& request, const Authority& authority);

struct Validity {
  WallTime from{};
  WallTime until{};
};
Result<Validity> ValidityOf(const std::string& certificate);
// Returns the common name of the issuer, followed by the bytes that identify its key. It is empty
// if the text is not a certificate.
std::string IssuerOf(const std::string& certificate);

// `chain` is a certificate with its intermediates, and `authorities` may list several CAs. The time
// is not checked.
bool IsSignedBy(const std::string& chain, const std::string& authorities);
bool IsValidForHost(const std::string& certificate, const std::string& host);

}  // namespace holdfast::tls
