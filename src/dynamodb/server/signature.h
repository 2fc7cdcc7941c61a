// Verifies AWS Signature Version 4 and extracts the caller's region. Without configured access
// keys, any credentials are accepted, but a request must still carry them, as in DynamoDB.
#pragma once

#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "common/base/time.h"
#include "common/http/http_request.h"
#include "holdfast/result.h"

namespace holdfast::dynamodb_server {

struct AccessKey {
  std::string id;
  std::string secret;
};

// Parses "ID:SECRET".
Result<AccessKey> ParseAccessKey(std::string_view text);

// What the server learns from an accepted signature.
struct Signer {
  std::string region;
};

// The type and message of the error, with status 400, for a rejected signature.
struct SignatureError {
  std::string type;
  std::string message;
};

class SignatureVerifier {
 public:
  explicit SignatureVerifier(std::vector<AccessKey> keys, std::string service = "dynamodb");

  // Verifies the request. With access keys, its date must be within five minutes of `now`.
  std::variant<Signer, SignatureError> Check(const http::HttpRequest& request, WallTime now);

  // Returns false if the head names none of the keys, so that Check fails whatever the body is.
  bool MayNameKey(const http::HttpRequest& head) const;

  bool has_keys() const { return !keys_.empty(); }
  // Returns whether `text` is the secret of one of the keys.
  bool IsSecret(std::string_view text) const;

 private:
  struct Key : AccessKey {
    // The signing key is cached for one date and region, which most requests share.
    std::string scope;
    std::string signing_key;
  };
  const std::string& SigningKey(Key& key, std::string_view date, std::string_view region);

  const std::string service_;
  std::vector<Key> keys_;
};

}  // namespace holdfast::dynamodb_server
