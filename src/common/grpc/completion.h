// What the tags of a completion queue of gRPC point to.
#pragma once

namespace holdfast::rpc {

class Completion {
 public:
  // `ok` as gRPC defines it for the operation that was started with this tag.
  virtual void OnCompletion(bool ok) = 0;

  // A tag must be the address of the Completion, whatever its object is.
  void* tag() { return this; }

 protected:
  ~Completion() = default;
};

// One event of an object, handled by a member function.
template <typename Owner>
class Event final : public Completion {
 public:
  Event(Owner& owner, void (Owner::*handle)(bool)) : owner_(owner), handle_(handle) {}
  void OnCompletion(bool ok) override { (owner_.*handle_)(ok); }

 private:
  Owner& owner_;
  void (Owner::*handle_)(bool);
};

}  // namespace holdfast::rpc
