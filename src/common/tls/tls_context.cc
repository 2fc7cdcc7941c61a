#include "common/tls/tls_context.h"

#include <map>
#include <mutex>
#include <utility>

#include <boost/asio/buffer.hpp>
#include <boost/asio/ssl/context.hpp>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include "common/base/check.h"
#include "common/base/clock.h"
#include "common/base/status_macros.h"
#include "common/base/text_file.h"
#include "common/tls/certificates.h"
#include "common/tls/trust_anchors.h"

namespace holdfast::tls {
namespace {

namespace ssl = boost::asio::ssl;
using boost::system::error_code;

Error BadPem(const std::string& option, const std::string& path, const error_code& error) {
  return InvalidArgument(option, "a PEM file that OpenSSL accepts",
                         option + ": " + path + ": " + error.message());
}

void Restrict(ssl::context& context) {
  error_code error;
  context.set_options(ssl::context::default_workarounds | ssl::context::no_sslv2 |
                          ssl::context::no_sslv3 | ssl::context::no_tlsv1 |
                          ssl::context::no_tlsv1_1,
                      error);
  // Each ticket adds to the cost of every handshake, and most clients never resume a session.
  SSL_CTX_set_num_tickets(context.native_handle(), 1);
}

// Whoever connects must have a certificate of this CA.
void RequireClients(ssl::context& context) {
  error_code error;
  context.set_verify_mode(ssl::verify_peer | ssl::verify_fail_if_no_peer_cert, error);
  AllowIntermediateAnchors(context.native_handle());
  // A client that has several certificates chooses by the names of the CAs.
  auto* authorities = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context.native_handle()));
  for (int i = 0; i < sk_X509_num(authorities); ++i) {
    SSL_CTX_add_client_CA(context.native_handle(), sk_X509_value(authorities, i));
  }
  sk_X509_pop_free(authorities, X509_free);
  // Sessions of TLS are not resumed, so that each handshake verifies.
  SSL_CTX_set_session_cache_mode(context.native_handle(), SSL_SESS_CACHE_OFF);
  SSL_CTX_set_options(context.native_handle(), SSL_OP_NO_TICKET);
}

}  // namespace

void TlsContextDeleter::operator()(ssl::context* context) const {
  delete context;
}

namespace {

Status ReadPem(const std::string& option, const std::string& path, std::string& text) {
  if (path.empty()) {
    return {};
  }
  Result<std::string> read = ReadTextFile(path);
  if (!read.ok() || read->find("-----BEGIN ") == std::string::npos) {
    return InvalidArgument(
        option, "a readable PEM file",
        option + ": " + (read.ok() ? path + " is not a PEM file" : read.error().message));
  }
  text = std::move(*read);
  return {};
}

// Refuses an expired certificate while the last one from that file is valid. All listeners of a
// process reload through this function, and keep their certificate after an error.
Status AcceptCertificate(const std::string& option, const std::string& path,
                         const std::string& pem) {
  static std::mutex mutex;
  static std::map<std::string, WallTime> accepted_until;
  const Result<Validity> validity = ValidityOf(pem);
  if (!validity.ok()) {
    return {};
  }
  const std::lock_guard lock(mutex);
  if (const WallTime now = WallNow(); validity->until < now && now <= accepted_until[path]) {
    return InvalidArgument(option, "a valid certificate", option + ": " + path + " has expired");
  }
  accepted_until[path] = validity->until;
  return {};
}

// Whether they fit each other is seen when they are used.
Result<TlsContext> UsePems(const PemData& pems, const TlsFiles& files, const std::string& section,
                           const std::string& ca_name) {
  TlsContext context(new ssl::context(ssl::context::tls));
  Restrict(*context);
  error_code error;
  if (!pems.certificate.empty()) {
    context->use_certificate_chain(boost::asio::buffer(pems.certificate), error);
    if (error) {
      return BadPem(section + ".cert", files.certificate, error);
    }
    context->use_private_key(boost::asio::buffer(pems.key), ssl::context::pem, error);
    if (error) {  // also if it is that of another certificate
      return BadPem(section + ".key", files.key, error);
    }
  }
  if (!pems.ca.empty()) {
    context->add_certificate_authority(boost::asio::buffer(pems.ca), error);
    if (error) {
      return BadPem(section + "." + ca_name, files.ca, error);
    }
    RequireClients(*context);
  }
  HF_RETURN_IF_ERROR(AcceptCertificate(section + ".cert", files.certificate, pems.certificate));
  return context;
}

Result<PemData> ReadPems(const TlsFiles& files, const std::string& section,
                         const std::string& ca_name) {
  PemData pems;
  for (const Status& read : {ReadPem(section + ".cert", files.certificate, pems.certificate),
                             ReadPem(section + ".key", files.key, pems.key),
                             ReadPem(section + "." + ca_name, files.ca, pems.ca)}) {
    if (!read.ok()) {
      return read.error();
    }
  }
  return pems;
}

}  // namespace

Result<TlsContext> MakeTlsContext(const TlsFiles& files, const std::string& section,
                                  const std::string& ca_name) {
  const Result<PemData> pems = ReadPems(files, section, ca_name);
  return pems.ok() ? UsePems(*pems, files, section, ca_name) : Result<TlsContext>(pems.error());
}

Result<PemData> ReadTlsFiles(const TlsFiles& files, const std::string& section,
                             const std::string& ca_name) {
  Result<PemData> pems = ReadPems(files, section, ca_name);
  if (pems.ok()) {
    const Result<TlsContext> used = UsePems(*pems, files, section, ca_name);
    if (!used.ok()) {
      return used.error();
    }
  }
  return pems;
}

Status CheckTlsFiles(const TlsFiles& files, const std::string& section,
                     const std::string& ca_name) {
  const Result<PemData> read = ReadTlsFiles(files, section, ca_name);
  return read.ok() ? Status() : Status(read.error());
}

std::optional<Duration> LifeLeft(const std::string& certificate_path) {
  std::string pem;
  if (!ReadPem("", certificate_path, pem).ok() || pem.empty()) {
    return std::nullopt;
  }
  const Result<Validity> validity = ValidityOf(pem);
  if (!validity.ok()) {
    return std::nullopt;
  }
  return std::chrono::ceil<std::chrono::seconds>(validity->until - WallNow());
}

std::string WhyUntrusted(const std::string& endpoint, const std::string& ca_path) {
  constexpr int kTimeoutSeconds = 2;
  ssl::context context(ssl::context::tls_client);
  error_code ignored;
  ca_path.empty() ? context.set_default_verify_paths(ignored)
                  : context.load_verify_file(ca_path, ignored);
  AllowIntermediateAnchors(context.native_handle());
  const std::unique_ptr<BIO, decltype(&BIO_free_all)> link(
      BIO_new_ssl_connect(context.native_handle()), BIO_free_all);
  SSL* session = nullptr;
  if (link == nullptr || BIO_get_ssl(link.get(), &session) != 1) {
    return {};
  }
  BIO_set_conn_hostname(link.get(), endpoint.c_str());
  SSL_set_tlsext_host_name(session, BIO_get_conn_hostname(link.get()));
  BIO_do_connect_retry(link.get(), kTimeoutSeconds, 0);
  ERR_clear_error();
  const long result = SSL_get_verify_result(session);
  return result == X509_V_OK ? "" : X509_verify_cert_error_string(result);
}

Status ServerSessionFactory::Reload() {
  Result<TlsContext> context = MakeTlsContext(files_);
  if (!context.ok()) {
    return context.error();
  }
  const std::lock_guard lock(mutex_);
  context_ = std::move(*context);
  return {};
}

std::unique_ptr<ServerSession> ServerSessionFactory::CreateSession() const {
  const std::lock_guard lock(mutex_);
  HF_CHECK(context_ != nullptr, "the certificate is loaded before the first session");
  return std::make_unique<ServerSession>(context_);
}

}  // namespace holdfast::tls
