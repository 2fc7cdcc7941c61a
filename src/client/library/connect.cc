#include "client/library/connect.h"

#include <algorithm>
#include <cstdlib>
#include <string>
#include <string_view>
#include <utility>

#include "client/library/retry.h"
#include "client/library/runner.h"
#include "common/base/endpoints.h"
#include "common/base/status_macros.h"

namespace holdfast::client {
namespace {

constexpr int kDefaultPort = 7420;

Result<EndpointOrder> EndpointOrderOf(const ClientOptions& options) {
  if (options.endpoint_order.has_value()) {
    return *options.endpoint_order;
  }
  // NOLINTNEXTLINE(concurrency-mt-unsafe): the library never changes the environment
  const char* variable = std::getenv("HOLDFAST_ENDPOINT_ORDER");
  const std::string_view value = variable == nullptr ? "" : variable;
  if (!value.empty() && value != "random" && value != "listed") {
    return InvalidArgument("endpoint_order", "random or listed",
                           "HOLDFAST_ENDPOINT_ORDER must be random or listed");
  }
  return value == "listed" ? EndpointOrder::kListed : EndpointOrder::kRandom;
}

}  // namespace

Result<Connection> Connect(const ClientOptions& options) {
  const auto bad = [](const char* field, const char* limit) {
    return InvalidArgument(field, limit, std::string(field) + " must be " + limit);
  };
  const auto printable = [](const std::string& text) {
    return std::all_of(text.begin(), text.end(), [](char c) { return c > ' ' && c <= '~'; });
  };
  ClientOptions clean = options;
  clean.endpoints.clear();
  clean.tls = options.tls || !options.tls_ca_file.empty() || !options.tls_cert_file.empty();
  for (const std::string& endpoint : options.endpoints) {
    const auto parsed = ParseEndpoints(endpoint, kDefaultPort, "endpoints");
    if (!parsed.ok()) {
      return parsed.error();
    }
    clean.tls = clean.tls || parsed->https;
    clean.allow_cleartext_token = clean.allow_cleartext_token || parsed->http;
    clean.endpoints.insert(clean.endpoints.end(), parsed->addresses.begin(),
                           parsed->addresses.end());
  }
  const auto usable = [&](const std::string& endpoint) {
    return endpoint.starts_with("unix:") || printable(endpoint);  // A path may have any bytes.
  };
  if (clean.endpoints.empty() ||
      !std::all_of(clean.endpoints.begin(), clean.endpoints.end(), usable)) {
    return bad("endpoints", "at least one HOST:PORT");
  }
  if (!printable(options.token)) {
    return bad("token", "printable ASCII without spaces");
  }
  const bool keeps_token_local = !clean.tls && !clean.allow_cleartext_token;
  if (keeps_token_local && !options.token.empty()) {
    HF_RETURN_IF_ERROR(CheckCleartextSecret(clean.endpoints, "endpoints"));
  }
  if (options.tls_cert_file.empty() != options.tls_key_file.empty()) {
    return bad("tls_cert_file", "given together with tls_key_file");
  }
  if (options.timeout <= Duration::zero() || options.attempt_timeout <= Duration::zero()) {
    return bad("timeout", "above 0");
  }
  HF_ASSIGN_OR_RETURN(const EndpointOrder order, EndpointOrderOf(options));
  if (SystemRandom random; order == EndpointOrder::kRandom) {
    ShuffleEndpoints(clean.endpoints, random);
  }
  auto transport = Transport::Create(TransportOptions{.endpoints = clean.endpoints,
                                                      .token = options.token,
                                                      .tls = clean.tls,
                                                      .tls_ca_file = options.tls_ca_file,
                                                      .tls_cert_file = options.tls_cert_file,
                                                      .tls_key_file = options.tls_key_file,
                                                      .connect_timeout = options.attempt_timeout,
                                                      .keeps_token_local = keeps_token_local});
  if (!transport.ok()) {
    return transport.error();
  }
  return Connection{std::move(clean), std::move(*transport)};
}

}  // namespace holdfast::client
