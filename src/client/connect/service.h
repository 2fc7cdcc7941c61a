// What every verb that asks the service does around its one call: connect, print what went wrong,
// and say how to repeat an operation whose outcome is unknown.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "common/cmdline/command_line.h"
#include "holdfast/client.h"
#include "holdfast/result.h"

namespace holdfast::cli {

// As the client library wants it. Reads the token file.
Result<client::ClientOptions> OptionsOf(const Connection& connection);

// For Client::SetTokenSource: reads the token file again. Null without one.
std::function<std::string()> TokenSourceOf(const Connection& connection);

// What a subcommand connects for, which decides the order of its endpoints.
enum class Purpose {
  kQuery,  // It uses the listed order, because its output may depend on the node.
  kLease,  // It holds or waits for a lease, as thousands may, so it uses the library's order.
};

// Reads the token file and the certificates; connects only when it is first needed.
Result<std::unique_ptr<client::Client>> Connect(const Connection& connection,
                                                Purpose purpose = Purpose::kQuery);

// The name of this machine: who asks, unless the caller says it. Two machines that use one request
// id by mistake are two then.
std::string DefaultOwner();

// A verb that would wait for a lock waits for an absent service as well. Counts from its making.
class Patience {
 public:
  // Nothing: without an end.
  explicit Patience(std::optional<Duration> wait);
  // Whether to ask again after this error, which it tells people once. Pauses.
  bool GoesOn(const Error& error);
  // Of the wait.
  Duration Left() const;

 private:
  std::chrono::steady_clock::time_point begun_;
  std::optional<Duration> wait_;
  bool told_ = false;
};

// The options that say which service it was, as they can be typed again.
std::string SameService(const Connection& connection);

// How an operation may be repeated when it is not known whether it was done.
struct Repetition {
  std::string request_id;  // what makes a repetition safe; empty: the verb needs none
  std::string look_first;  // not safe to repeat: the verb that shows what happened, with its words
  std::string instead;     // the verb to call, with its words, if it is not the same one
};

// Prints the error and gives the exit code. For an unknown outcome it also prints the command that
// retries safely: what was typed, with the request id if it was not in it.
int Fail(const Invocation& invocation, const Error& error, const Repetition& repetition = {});

// Connects and runs `ask(client)`, which gives the exit code.
template <typename Ask>
int WithClient(const Invocation& invocation, Purpose purpose, const Ask& ask) {
  const auto client = Connect(invocation.connection, purpose);
  return client.ok() ? ask(**client) : Fail(invocation, client.error());
}
template <typename Ask>
int WithClient(const Invocation& invocation, const Ask& ask) {
  return WithClient(invocation, Purpose::kQuery, ask);
}

}  // namespace holdfast::cli
