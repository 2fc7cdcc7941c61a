// The client's side of TLS 1.3 (RFC 8446), reduced to what a load generator needs.
//
// It offers no security: it does not look at the server's certificate, and its key exchange has no
// secret. The server does the same work as for any client. OpenSSL's own client needs more than
// twice the server's CPU time for a handshake, half of it to parse certificates, so on a shared
// machine it would measure itself. This class does no I/O, and all objects belong to one thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace holdfast::bench {

class FleetTls {
 public:
  // outgoing() then has the first flight.
  FleetTls();

  // Appends the application's data in `bytes` to `plaintext`. Returns false if the session has
  // ended or failed.
  bool Receive(std::string_view bytes, std::string& plaintext);
  // The session must be established, and `plaintext` must fit into one record of 16 KiB.
  void Send(std::string_view plaintext);

  bool is_established() const { return is_established_; }
  // The bytes for the socket. The owner removes what it sends.
  std::string& outgoing() { return outgoing_; }

 private:
  // The keys of one direction.
  struct Direction {
    Direction() = default;
    explicit Direction(std::string traffic_secret);

    std::string TakeNonce();

    std::string secret;
    std::string key;
    std::string iv;
    std::uint64_t sequence = 0;
  };

  bool ReadRecord(std::string_view record, std::string& plaintext);
  bool ReadServerHello(std::string_view message);
  void ReadHandshake(std::string_view messages);
  void WriteRecord(char type, std::string_view content);

  std::string incoming_;  // The beginning of a record.
  std::string outgoing_;
  std::string transcript_;
  std::size_t parsed_ = 0;  // The length of the whole messages in the transcript.
  std::string handshake_secret_;
  Direction read_;
  Direction write_;
  bool is_established_ = false;
};

}  // namespace holdfast::bench
