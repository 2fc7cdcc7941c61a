#include "common/auth/client_certificate.h"

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

namespace holdfast::auth {

Credentials CertificateOf(const ssl_st* connection) {
  Credentials credentials;
  X509* certificate = SSL_get1_peer_certificate(connection);
  if (certificate == nullptr) {
    return credentials;
  }
  X509_NAME* subject = X509_get_subject_name(certificate);
  const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  if (at >= 0) {
    const ASN1_STRING* name = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at));
    unsigned char* text = nullptr;
    if (const int size = ASN1_STRING_to_UTF8(&text, name); size >= 0) {
      credentials.certificate_name.assign(text, text + size);
      OPENSSL_free(text);
    }
  }
  auto* names = static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr));
  for (int i = 0; i < sk_GENERAL_NAME_num(names); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names, i);
    if (name->type == GEN_URI) {
      const ASN1_IA5STRING* uri = name->d.uniformResourceIdentifier;
      credentials.certificate_uris.emplace_back(
          reinterpret_cast<const char*>(ASN1_STRING_get0_data(uri)),
          static_cast<std::size_t>(ASN1_STRING_length(uri)));
    }
  }
  GENERAL_NAMES_free(names);
  X509_free(certificate);
  return credentials;
}

}  // namespace holdfast::auth
