// A RESP server for the commands of a CommandExtension alone. It needs no engine, serves no locks,
// and does not authenticate. An agent uses it for a port that serves only quota.
#pragma once

#include <memory>
#include <string>

#include "holdfast/result.h"
#include "service/front/resp/command_extension.h"

namespace holdfast::resp {

class ExtensionServer {
 public:
  // Listens on HOST:PORT, where port 0 selects a free one, and starts the server's thread.
  static Result<std::unique_ptr<ExtensionServer>> Start(
      const std::string& listen, std::shared_ptr<CommandExtension> extension);
  // Closes all connections and joins the thread.
  virtual ~ExtensionServer() = default;

  // Returns HOST:PORT with the bound port.
  virtual const std::string& address() const = 0;
};

}  // namespace holdfast::resp
