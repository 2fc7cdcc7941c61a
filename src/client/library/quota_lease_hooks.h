// What the leases of an agent need of whoever runs it.
#pragma once

#include <cstdint>

#include "holdfast/result.h"

namespace holdfast::client {

// The starts of an agent, which are numbered (Q7 of docs/QUOTA.md).
class Starts {
 public:
  virtual ~Starts() = default;
  // The last one; 0 before the first.
  virtual std::uint64_t start() const = 0;
  // Its number is higher than that of any start before, whatever happens to this process. After an
  // error it has not begun.
  virtual Status BeginStart() = 0;
};

// Hears what becomes of the leases, on the thread of the client.
class LeaseListener {
 public:
  virtual ~LeaseListener() = default;
  // For the first time, or again after trouble.
  virtual void OnRenewed() = 0;
  // They are not renewed; the next attempt comes by itself. Once for each kind of trouble.
  virtual void OnTrouble(const Error& error) = 0;
  // They had ended, and begin again without their tokens.
  virtual void OnBegunAnew(std::uint64_t start) = 0;
  // Once: this agent cannot go on. It still has to be ended.
  virtual void OnFatal(const Error& error) = 0;
};

}  // namespace holdfast::client
