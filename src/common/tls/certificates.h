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

// Returns the self-signed certificate of a CA that allows one level of intermediate CAs.
Result<std::string> CreateAuthorityCertificate(const std::string& name, const std::string& key,
                                               Duration life);

// It is false for the CAs of release 0.3.0. Only the first certificate counts.
bool AllowsIntermediates(const std::string& authority);

struct CertificateRequest {
  std::string public_key;
  std::string common_name;
  std::vector<std::string> hosts;  // DNS names and IP addresses.
  bool for_server = false;
  bool for_client = false;
  Duration life{};
  // It is a CA, but only for `hosts` and their subdomains. If one of them is an IP address, it can
  // sign for any address.
  bool is_intermediate = false;
};

// A certificate is valid from this long before it is issued, because a clock may be behind.
inline constexpr Duration kBackdating = Seconds(3600);

Result<std::string> IssueCertificate(const CertificateRequest& request, const Authority& authority);
// Returns a server's certificate for all hosts of the intermediate CA, followed by that CA's own.
// `subject` is the server's private key or an earlier certificate.
Result<std::string> IssueChain(const std::string& subject, Duration life,
                               const Authority& intermediate);

// Returns each certificate in the text, in a uniform spelling.
std::vector<std::string> SplitCertificates(const std::string& pem);

struct Validity {
  WallTime from{};
  WallTime until{};
};
Result<Validity> ValidityOf(const std::string& certificate);
// Returns the common name of the issuer, followed by the bytes that identify its key. It is empty
// if the text is not a certificate.
std::string IssuerOf(const std::string& certificate);
// Compares only the name and the key that the certificate gives for its issuer.
bool NamesAsIssuer(const std::string& certificate, const std::string& authority);

// `chain` is a certificate with its intermediates, and `authorities` may list several CAs. The time
// is not checked.
bool IsSignedBy(const std::string& chain, const std::string& authorities);
// Returns whether two CA files share a CA, or one has a CA that the other has signed.
bool AuthoritiesOverlap(const std::string& authorities, const std::string& others);
// Returns the DNS names and IP addresses of the first certificate.
std::vector<std::string> HostsOf(const std::string& certificate);
bool IsValidForHost(const std::string& certificate, const std::string& host);

}  // namespace holdfast::tls
