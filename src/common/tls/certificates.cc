#include "common/tls/certificates.h"

#include <algorithm>
#include <array>
#include <ctime>
#include <functional>
#include <memory>
#include <utility>

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "common/base/errors.h"
#include "common/base/status_macros.h"

namespace holdfast::tls {
namespace {

template <auto kFree>
struct Deleter {
  template <typename T>
  void operator()(T* pointer) const {
    kFree(pointer);
  }
};
template <typename T, auto kFree>
using Owned = std::unique_ptr<T, Deleter<kFree>>;

using Buffer = Owned<BIO, BIO_free>;
using Key = Owned<EVP_PKEY, EVP_PKEY_free>;
using Certificate = Owned<X509, X509_free>;
using Extensions = std::vector<std::pair<int, std::string>>;

// OpenSSL would otherwise ask for a password at the terminal.
int RefusePassword(char* /*buffer*/, int /*size*/, int /*writing*/, void* /*argument*/) {
  return -1;
}

Buffer BufferOf(const std::string& pem) {
  return Buffer(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
}

Key ReadPrivateKey(const std::string& pem) {
  return Key(PEM_read_bio_PrivateKey(BufferOf(pem).get(), nullptr, RefusePassword, nullptr));
}

std::vector<Certificate> ReadCertificates(const std::string& pem) {
  const Buffer buffer = BufferOf(pem);
  std::vector<Certificate> certificates;
  while (X509* next = PEM_read_bio_X509(buffer.get(), nullptr, RefusePassword, nullptr)) {
    certificates.emplace_back(next);
  }
  ERR_clear_error();  // The end of the text counts as an error.
  return certificates;
}

Error Invalid(const std::string& message) {
  ERR_clear_error();
  return InvalidArgument("", "", message);
}

template <typename Writer>
Result<std::string> ToPem(Writer write) {
  const Buffer buffer(BIO_new(BIO_s_mem()));
  char* data = nullptr;
  if (buffer == nullptr || write(buffer.get()) != 1) {
    return InternalError("OpenSSL cannot write PEM");
  }
  const long size = BIO_ctrl(buffer.get(), BIO_CTRL_INFO, 0, static_cast<void*>(&data));
  return std::string(data, static_cast<std::size_t>(size));
}

bool IsAddress(const std::string& host) {
  return Owned<ASN1_OCTET_STRING, ASN1_OCTET_STRING_free>(a2i_IPADDRESS(host.c_str())) != nullptr;
}

// A kind of name that the constraints do not mention would be allowed without any limit.
// Addresses must stay unmentioned all the same if there is one: BoringSSL cannot compare them, and
// rejects a certificate that has an address under any constraint on addresses, critical or not.
std::string NameConstraintsFor(const std::vector<std::string>& hosts) {
  std::string text = "critical";
  for (const std::string& host : hosts) {
    text += IsAddress(host) ? "" : ",permitted;DNS:" + host.substr(host.starts_with("*.") ? 2 : 0);
  }
  text += std::ranges::all_of(hosts, IsAddress) ? ",permitted;DNS:invalid" : "";
  return std::ranges::any_of(hosts, IsAddress)
             ? text
             : text + ",excluded;IP:0.0.0.0/0.0.0.0,excluded;IP:::/::";
}

std::vector<std::string> ListHosts(const X509* certificate) {
  const Owned<GENERAL_NAMES, GENERAL_NAMES_free> names(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  std::vector<std::string> hosts;
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    int type = 0;
    const auto* name = static_cast<const ASN1_STRING*>(
        GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names.get(), i), &type));
    std::array<char, INET6_ADDRSTRLEN> address{};
    if (type == GEN_DNS) {
      hosts.emplace_back(name->data, name->data + name->length);
    } else if (type == GEN_IPADD && (name->length == 4 || name->length == 16)) {
      hosts.emplace_back(inet_ntop(name->length == 4 ? AF_INET : AF_INET6, name->data,
                                   address.data(), address.size()));
    }
  }
  return hosts;
}

// `issuer` is null for a self-signed certificate.
Result<std::string> Sign(const std::string& name, EVP_PKEY* subject_key, Duration life,
                         const Extensions& extensions, X509* issuer, EVP_PKEY* issuer_key) {
  const Certificate owned(X509_new());
  X509* certificate = owned.get();
  issuer = issuer == nullptr ? certificate : issuer;
  const Owned<BIGNUM, BN_free> serial(BN_new());
  const auto after = [now = std::time(nullptr)](Duration time) {
    return now + ToMillis(time) / 1000;
  };
  bool ok = certificate != nullptr && serial != nullptr &&
            X509_set_version(certificate, X509_VERSION_3) == 1 &&
            BN_rand(serial.get(), 127, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
            BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(certificate)) != nullptr &&
            X509_NAME_add_entry_by_NID(
                X509_get_subject_name(certificate), NID_commonName, MBSTRING_UTF8,
                reinterpret_cast<const unsigned char*>(name.c_str()), -1, -1, 0) == 1 &&
            X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) == 1 &&
            ASN1_TIME_set(X509_getm_notBefore(certificate), after(-kBackdating)) != nullptr &&
            ASN1_TIME_set(X509_getm_notAfter(certificate), after(life)) != nullptr &&
            X509_set_pubkey(certificate, subject_key) == 1;
  X509V3_CTX context{};
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  for (const auto& [id, value] : extensions) {
    const Owned<X509_EXTENSION, X509_EXTENSION_free> extension(
        ok ? X509V3_EXT_conf_nid(nullptr, &context, id, value.c_str()) : nullptr);
    ok = extension != nullptr && X509_add_ext(certificate, extension.get(), -1) == 1;
  }
  if (!ok || X509_sign(certificate, issuer_key, EVP_sha256()) <= 0) {
    return Invalid("OpenSSL cannot create a certificate for " + name);
  }
  return ToPem([&](BIO* out) { return PEM_write_bio_X509(out, certificate); });
}

WallTime TimeOf(const ASN1_TIME* time) {
  // Nanoseconds since 1970 overflow in the year 2262, and some CAs are valid until 9999.
  constexpr std::time_t kLatest = 9'000'000'000;
  std::tm parts{};
  ASN1_TIME_to_tm(time, &parts);
  return WallTime(Seconds(std::clamp<std::time_t>(timegm(&parts), 0, kLatest)));
}

}  // namespace

Result<std::string> CreatePrivateKey() {
  const Key key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
  if (key == nullptr) {
    return InternalError("OpenSSL cannot create a key");
  }
  return ToPem([&](BIO* out) {
    return PEM_write_bio_PrivateKey(out, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
  });
}

Result<std::string> PublicKeyOf(const std::string& pem) {
  const std::vector<Certificate> certificates = ReadCertificates(pem);
  const Key key =
      certificates.empty() ? ReadPrivateKey(pem) : Key(X509_get_pubkey(certificates[0].get()));
  if (key == nullptr) {
    return Invalid("it is neither a certificate nor a private key in PEM format");
  }
  return ToPem([&](BIO* out) { return PEM_write_bio_PUBKEY(out, key.get()); });
}

bool HaveSameKey(const std::string& pem, const std::string& other) {
  const Result<std::string> first = PublicKeyOf(pem);
  const Result<std::string> second = PublicKeyOf(other);
  return first.ok() && second.ok() && *first == *second;
}

Result<std::string> CreateAuthorityCertificate(const std::string& name, const std::string& key,
                                               Duration life) {
  const Key parsed = ReadPrivateKey(key);
  if (parsed == nullptr) {
    return Invalid("the CA's key is not a private key in PEM format");
  }
  return Sign(name, parsed.get(), life,
              {{NID_basic_constraints, "critical,CA:TRUE,pathlen:1"},
               {NID_key_usage, "critical,keyCertSign,cRLSign"},
               {NID_subject_key_identifier, "hash"}},
              nullptr, parsed.get());
}

bool AllowsIntermediates(const std::string& authority) {
  const std::vector<Certificate> parsed = ReadCertificates(authority);
  return !parsed.empty() && X509_get_pathlen(parsed[0].get()) > 0;
}

Result<std::string> IssueCertificate(const CertificateRequest& request,
                                     const Authority& authority) {
  const Key subject(
      PEM_read_bio_PUBKEY(BufferOf(request.public_key).get(), nullptr, RefusePassword, nullptr));
  const std::vector<Certificate> issuer = ReadCertificates(authority.certificate);
  const Key issuer_key = ReadPrivateKey(authority.key);
  if (subject == nullptr || issuer.empty() || issuer_key == nullptr ||
      X509_check_private_key(issuer[0].get(), issuer_key.get()) != 1) {
    return Invalid("the CA's certificate and key are damaged, or do not belong together");
  }
  std::string usage = request.for_server ? "serverAuth" : "";
  usage += !request.for_client ? "" : usage.empty() ? "clientAuth" : ",clientAuth";
  Extensions extensions = {{NID_basic_constraints, "critical,CA:FALSE"},
                           {NID_key_usage, "critical,digitalSignature"},
                           {NID_ext_key_usage, usage},
                           {NID_subject_key_identifier, "hash"},
                           {NID_authority_key_identifier, "keyid"}};
  if (request.is_intermediate) {
    extensions[0].second = "critical,CA:TRUE,pathlen:0";
    extensions[1].second = "critical,keyCertSign";
    extensions.emplace_back(NID_name_constraints, NameConstraintsFor(request.hosts));
  }
  std::string names;
  for (const std::string& host : request.hosts) {
    if (host.find(',') != std::string::npos) {
      return Invalid(host + " is not a host name");
    }
    names += (names.empty() ? "" : ",") + std::string(IsAddress(host) ? "IP:" : "DNS:") + host;
  }
  if (!names.empty()) {
    extensions.emplace_back(NID_subject_alt_name, names);
  }
  return Sign(request.common_name, subject.get(), request.life, extensions, issuer[0].get(),
              issuer_key.get());
}

Result<std::string> IssueChain(const std::string& subject, Duration life,
                               const Authority& intermediate) {
  HF_ASSIGN_OR_RETURN(const std::string key, PublicKeyOf(subject));
  // OpenSSL and Java compare a common name with the constraints if it could be a host name.
  const CertificateRequest request{key,  "Holdfast API", HostsOf(intermediate.certificate),
                                   true, false,          life};
  HF_ASSIGN_OR_RETURN(const std::string certificate, IssueCertificate(request, intermediate));
  return certificate + intermediate.certificate;
}

std::vector<std::string> SplitCertificates(const std::string& pem) {
  std::vector<std::string> texts;
  for (const Certificate& each : ReadCertificates(pem)) {
    const auto text = ToPem([&](BIO* out) { return PEM_write_bio_X509(out, each.get()); });
    texts.push_back(text.ok() ? *text : "");
  }
  return texts;
}

Result<Validity> ValidityOf(const std::string& certificate) {
  const std::vector<Certificate> parsed = ReadCertificates(certificate);
  if (parsed.empty()) {
    return Invalid("it is not a certificate in PEM format");
  }
  return Validity{TimeOf(X509_get0_notBefore(parsed[0].get())),
                  TimeOf(X509_get0_notAfter(parsed[0].get()))};
}

std::vector<std::string> HostsOf(const std::string& certificate) {
  const std::vector<Certificate> parsed = ReadCertificates(certificate);
  return parsed.empty() ? std::vector<std::string>() : ListHosts(parsed[0].get());
}

std::string IssuerOf(const std::string& certificate) {
  const std::vector<Certificate> parsed = ReadCertificates(certificate);
  if (parsed.empty()) {
    return {};
  }
  std::array<char, 256> name{};
  X509_NAME_get_text_by_NID(X509_get_issuer_name(parsed[0].get()), NID_commonName, name.data(),
                            name.size());
  const ASN1_OCTET_STRING* key = X509_get0_authority_key_id(parsed[0].get());
  return name.data() + (key == nullptr ? "" : std::string(key->data, key->data + key->length));
}

bool NamesAsIssuer(const std::string& certificate, const std::string& authority) {
  const std::vector<Certificate> subject = ReadCertificates(certificate);
  const std::vector<Certificate> issuer = ReadCertificates(authority);
  return !subject.empty() && !issuer.empty() &&
         X509_check_issued(issuer[0].get(), subject[0].get()) == X509_V_OK;
}

bool IsSignedBy(const std::string& chain, const std::string& authorities) {
  const std::vector<Certificate> presented = ReadCertificates(chain);
  const Owned<X509_STORE, X509_STORE_free> store(X509_STORE_new());
  const Owned<X509_STORE_CTX, X509_STORE_CTX_free> context(X509_STORE_CTX_new());
  const Owned<OPENSSL_STACK, OPENSSL_sk_free> intermediates(OPENSSL_sk_new_null());
  if (presented.empty() || store == nullptr || context == nullptr || intermediates == nullptr) {
    return false;
  }
  for (const Certificate& authority : ReadCertificates(authorities)) {
    X509_STORE_add_cert(store.get(), authority.get());
  }
  for (const Certificate& each : presented) {
    OPENSSL_sk_push(intermediates.get(), each.get());
  }
  X509_STORE_set_flags(store.get(), X509_V_FLAG_NO_CHECK_TIME | X509_V_FLAG_PARTIAL_CHAIN);
  const bool verified =
      X509_STORE_CTX_init(context.get(), store.get(), presented[0].get(),
                          reinterpret_cast<STACK_OF(X509)*>(intermediates.get())) == 1 &&
      X509_verify_cert(context.get()) == 1;
  ERR_clear_error();
  return verified;
}

bool AuthoritiesOverlap(const std::string& authorities, const std::string& others) {
  const auto has_one_below = [](const std::string& lower, const std::string& upper) {
    const std::vector<std::string> anchors = SplitCertificates(upper);
    return std::ranges::any_of(SplitCertificates(lower), [&](const std::string& each) {
      // A CA that was renewed has another certificate for the same key.
      return IsSignedBy(each + lower, upper) ||
             std::ranges::any_of(anchors, std::bind_front(HaveSameKey, each));
    });
  };
  return has_one_below(authorities, others) || has_one_below(others, authorities);
}

bool IsValidForHost(const std::string& certificate, const std::string& host) {
  const std::vector<Certificate> parsed = ReadCertificates(certificate);
  // Go, and therefore etcd, ignores the common name.
  return !parsed.empty() &&
         (IsAddress(host) ? X509_check_ip_asc(parsed[0].get(), host.c_str(), 0)
                          : X509_check_host(parsed[0].get(), host.data(), host.size(),
                                            X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, nullptr)) == 1;
}

}  // namespace holdfast::tls
