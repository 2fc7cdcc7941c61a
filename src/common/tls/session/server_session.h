// The server's side of a TLS connection, for listeners that have an event loop of their own. It
// does no I/O: its owner passes in what the socket received, and sends what it produces.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

struct ssl_st;
namespace boost::asio::ssl {
class context;
}

namespace holdfast::tls {

// Returns whether the first bytes of a connection are those of a TLS handshake. One byte suffices.
bool StartsHandshake(std::string_view bytes);

// It is used by one thread at a time.
class ServerSession {
 public:
  enum class State : std::uint8_t {
    kHandshake,
    kOpen,
    kClosedByClient,  // The client has sent close_notify. The server may still send.
    kNotTls,          // The client's first bytes were not those of a TLS handshake.
    kFailed,          // error() has the reason, and outgoing() may have an alert.
  };

  explicit ServerSession(std::shared_ptr<boost::asio::ssl::context> context);
  ~ServerSession();
  ServerSession(const ServerSession&) = delete;
  ServerSession& operator=(const ServerSession&) = delete;

  // Replaces the `size` received bytes at `offset` in `buffer` by their plaintext, and returns its
  // size. The buffer grows as needed, because every complete record is decrypted. Only an
  // incomplete record stays behind, so the owner can always wait for the socket next.
  std::size_t Decrypt(std::string& buffer, std::size_t offset, std::size_t size);
  // Does the same for received bytes that are outside `buffer`, which saves a copy.
  std::size_t DecryptInto(std::string_view received, std::string& buffer, std::size_t offset);
  // Appends the encrypted bytes to outgoing(). They are discarded if the session cannot send.
  void Encrypt(std::string_view plaintext);
  // Appends close_notify to outgoing(), if the session can send. It sends nothing after that.
  void Shutdown();

  // The bytes for the socket. The owner removes what it sends. Decrypt can add to them too.
  std::string& outgoing() { return outgoing_; }
  State state() const { return state_; }
  // Returns whether the handshake has succeeded. This stays true when the session ends.
  bool is_established() const { return established_; }
  // Returns whether the client has sent only a part of a record since the handshake.
  bool HasPartialRecord() const;
  const std::string& error() const { return error_; }
  // Returns the connection of OpenSSL, from which the client's certificate can be read.
  const ssl_st* connection() const { return connection_; }
  ssl_st* connection() { return connection_; }

 private:
  bool CanSend() const;
  void Handshake();
  std::size_t ReadRecords(std::string& buffer, std::size_t offset);
  // Updates the state after a call of OpenSSL has returned `result`, which is not a success.
  void HandleFailure(int result);

  const std::shared_ptr<boost::asio::ssl::context> context_;
  ssl_st* const connection_;
  State state_ = State::kHandshake;
  bool received_any_ = false;
  bool established_ = false;
  bool shut_down_ = false;
  std::string_view received_;  // What OpenSSL has not read yet of the input of Decrypt.
  std::string outgoing_;
  std::string error_;
};

}  // namespace holdfast::tls
