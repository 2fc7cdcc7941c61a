// A std::variant over a list of messages whose construction, copy, move and destruction are
// compiled once, in one_of.cc.
//
// A plain variant generates that code for each of its alternatives in every source file that holds
// one, so each new message would slow down the compilation of most of the project. Read it like any
// variant, with std::visit, std::get and std::get_if.
#pragma once

#include <cstddef>
#include <variant>

namespace holdfast::core {

// `List` is a struct that derives from a Types<...> (service/core/facts.h). Its short name stands
// for all alternatives in symbols and error messages. one_of.cc names every list that is in use.
template <typename List>
class OneOf : public List::Variant {
 public:
  static constexpr std::size_t kSize = List::kSize;
  // It is kSize if T is not an alternative. A reference type never is, so `T&&` below binds only to
  // rvalues.
  template <typename T>
  static constexpr std::size_t kIndexOf = List::template IndexOf<T>();

  OneOf();
  // Implicit, like the converting constructor of a variant, but only from an alternative itself.
  // NOLINTBEGIN(google-explicit-constructor, bugprone-forwarding-reference-overload)
  template <typename T>
  requires(kIndexOf<T> < kSize) OneOf(T&& message) : OneOf(kIndexOf<T>, &message) {}
  template <typename T>
  requires(kIndexOf<T> < kSize) OneOf(const T& message) : OneOf(T(message)) {}
  // NOLINTEND(google-explicit-constructor, bugprone-forwarding-reference-overload)
  OneOf(const OneOf& other) requires(List::kCopyable);
  OneOf(OneOf&& other) noexcept;
  OneOf& operator=(const OneOf& other) requires(List::kCopyable);
  OneOf& operator=(OneOf&& other) noexcept;
  ~OneOf();

 private:
  // Moves from `*message`, which has the type of the alternative with this index.
  OneOf(std::size_t index, void* message);
};

}  // namespace holdfast::core
