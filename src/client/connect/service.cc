#include "client/connect/service.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <thread>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include "client/connect/reach.h"
#include "common/base/endpoints.h"
#include "common/base/status_macros.h"
#include "common/base/token_file.h"

namespace holdfast::cli {
namespace {

std::string Quoted(const std::string& word) {
  const bool plain = !word.empty() && std::all_of(word.begin(), word.end(), [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string("-_./:=,@%+").find(c) != std::string::npos;
  });
  if (plain) {
    return word;
  }
  std::string quoted = "'";
  for (const char c : word) {
    quoted += c == '\'' ? std::string("'\\''") : std::string(1, c);
  }
  return quoted + "'";
}

std::string RetryCommand(const Invocation& invocation, const std::string& request_id) {
  std::string command = "holdfast";
  bool has_id = request_id.empty();
  for (const std::string& word : invocation.words) {
    command += " " + Quoted(word);
    has_id = has_id || word == "--request-id" || word.starts_with("--request-id=");
  }
  return has_id ? command : command + " --request-id " + Quoted(request_id);
}

bool IsAway(const Error& error) {
  return error.code == ErrorCode::kUnavailable || error.code == ErrorCode::kDeadlineExceeded ||
         error.code == ErrorCode::kOverloaded;
}

constexpr std::chrono::milliseconds kPatiencePause{250};

}  // namespace

std::string SameService(const Connection& connection) {
  std::string words;
  const auto add = [&words](const char* option, const std::string& value) {
    words += value.empty() ? "" : " " + std::string(option) + " " + Quoted(value);
  };
  if (connection.endpoints != Connection{}.endpoints) {
    add("--endpoints", fmt::format("{}{}", connection.allow_cleartext_token ? "http://" : "",
                                   fmt::join(connection.endpoints, ",")));
  }
  add("--namespace", connection.name_space);
  add("--token-file", connection.token_file);
  add("--ca", connection.ca);
  add("--cert", connection.cert);
  add("--key", connection.key);
  return words + (connection.tls ? " --tls" : "");
}

std::string DefaultOwner() {
  std::array<char, 256> name{};
  return gethostname(name.data(), name.size() - 1) == 0 ? std::string(name.data()) : std::string();
}

Patience::Patience(std::optional<Duration> wait)
    : begun_(std::chrono::steady_clock::now()), wait_(wait) {}

Duration Patience::Left() const {
  const Duration passed = std::chrono::steady_clock::now() - begun_;
  return std::max<Duration>(wait_.value_or(Duration::zero()) - passed, Duration::zero());
}

bool Patience::GoesOn(const Error& error) {
  if (!IsAway(error) || (wait_.has_value() && Left() == Duration::zero())) {
    return false;
  }
  if (!std::exchange(told_, true)) {
    PrintNotice(error.message + "; waiting for it");
  }
  std::this_thread::sleep_for(kPatiencePause);
  return true;
}

Result<client::ClientOptions> OptionsOf(const Connection& connection) {
  client::ClientOptions options{.endpoints = connection.endpoints,
                                .namespace_name = connection.name_space,
                                .token = {},
                                .tls = connection.tls || !connection.ca.empty() ||
                                       !connection.cert.empty() || !connection.key.empty(),
                                .tls_ca_file = connection.ca,
                                .tls_cert_file = connection.cert,
                                .tls_key_file = connection.key,
                                .metrics = {},
                                .allow_cleartext_token = connection.allow_cleartext_token};
  if (!connection.token_file.empty()) {
    auto token = ReadTokenFile(connection.token_file);
    if (!token.ok()) {
      return token.error();
    }
    options.token = *token;
    if (!options.tls && !options.allow_cleartext_token) {
      HF_RETURN_IF_ERROR(CheckCleartextSecret(options.endpoints, "endpoints"));
    }
  }
  if (connection.timeout.has_value()) {
    options.timeout = *connection.timeout;
    options.attempt_timeout = std::min(options.attempt_timeout, options.timeout);
  }
  return options;
}

std::function<std::string()> TokenSourceOf(const Connection& connection) {
  if (connection.token_file.empty()) {
    return {};
  }
  return TokenFileSource(connection.token_file);
}

Result<std::unique_ptr<client::Client>> Connect(const Connection& connection, Purpose purpose) {
  auto options = OptionsOf(connection);
  if (!options.ok()) {
    return options.error();
  }
  if (purpose == Purpose::kQuery) {
    options->endpoint_order = client::EndpointOrder::kListed;
  }
  // What went wrong is in our own words. There is one thread yet.
  setenv("GRPC_VERBOSITY", "NONE", 0);  // NOLINT(concurrency-mt-unsafe)
  TellIfNobodyListens(options->endpoints, options->timeout);
  auto client = client::Client::Create(*options);
  if (client.ok()) {
    (*client)->SetLinger(std::nullopt);  // what most verbs take is meant to outlive them
  }
  if (auto source = TokenSourceOf(connection); client.ok() && source) {
    (*client)->SetTokenSource(std::move(source));
  }
  return client;
}

namespace {

// Who gets no connection is told how to find out more.
Error WithNextStep(Error error) {
  if (error.message.find("cannot connect") != std::string::npos) {
    error.message += "; run `holdfast doctor` to diagnose the connection";
  }
  return error;
}

}  // namespace

int Fail(const Invocation& invocation, const Error& failure, const Repetition& repetition) {
  const Error error = WithNextStep(failure);
  Object more;
  const bool unknown = error.code == ErrorCode::kUnknownOutcome;
  // People need it only to ask again.
  if (!repetition.request_id.empty() && (unknown || invocation.format == Format::kJson)) {
    more.push_back({"request_id", repetition.request_id});
  }
  if (unknown) {
    if (repetition.look_first.empty()) {
      more.push_back(
          {"retry", repetition.instead.empty()
                        ? RetryCommand(invocation, repetition.request_id)
                        : "holdfast " + repetition.instead + SameService(invocation.connection)});
    } else {
      more.push_back(
          {"look_first", "holdfast " + repetition.look_first + SameService(invocation.connection)});
    }
  }
  PrintError(invocation.format, error, more);
  return ExitCodeOf(error);
}

}  // namespace holdfast::cli
