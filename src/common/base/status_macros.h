// Macros that pass an error on to the caller, for functions that return Status or Result<T>:
//
//   Result<Manifest> LoadManifest(const Path& path) {
//     HF_RETURN_IF_ERROR(CheckOwner(path));
//     HF_ASSIGN_OR_RETURN(const std::string text, ReadSmallFile(path));
//     return ManifestFromJson(text);
//   }
//
// Each macro evaluates its expression once. A lambda that uses one must declare its return type.
// Write a plain `if` where a failure needs clean-up or more context.
// clang-tidy counts the blocks inside a macro, at most two, towards its limit on nesting.
#pragma once

#include <utility>

#include "holdfast/result.h"

// Returns the error of a Status or Result<T>, if it has one. A value is neither copied nor moved.
#define HF_RETURN_IF_ERROR(...) \
  HF_INTERNAL_RETURN_IF_ERROR(return, HF_INTERNAL_NAME(__COUNTER__), __VA_ARGS__)

// Does the same in a coroutine.
#define HF_CO_RETURN_IF_ERROR(...) \
  HF_INTERNAL_RETURN_IF_ERROR(co_return, HF_INTERNAL_NAME(__COUNTER__), __VA_ARGS__)

// Returns the error of a Result<T>, or else moves its value to `target`, which is a declaration or
// an existing variable. A declared reference is valid until the end of the enclosing block. A named
// Result is copied unless it is passed with std::move.
//
// The macro expands to several statements, so an `if` or a loop around it needs braces. If the type
// of `target` contains a comma, use `auto` or an alias.
#define HF_ASSIGN_OR_RETURN(target, ...) \
  HF_INTERNAL_ASSIGN_OR_RETURN(HF_INTERNAL_NAME(__COUNTER__), target, __VA_ARGS__)

// Each use has its own variable, so that a use in a lambda does not shadow the one around it.
#define HF_INTERNAL_NAME(number) HF_INTERNAL_JOIN(hf_outcome_, number)
#define HF_INTERNAL_JOIN(prefix, number) prefix##number

// NOLINTBEGIN(bugprone-macro-parentheses): keywords and declarations cannot be in parentheses.
#define HF_INTERNAL_RETURN_IF_ERROR(keyword, name, ...)                               \
  do {                                                                                \
    const ::holdfast::Status name = ::holdfast::status_macros::ToStatus(__VA_ARGS__); \
    if (!name.ok()) {                                                                 \
      keyword name.error();                                                           \
    }                                                                                 \
  } while (false)

#define HF_INTERNAL_ASSIGN_OR_RETURN(name, target, ...) \
  auto name = (__VA_ARGS__);                            \
  if (!name.ok()) {                                     \
    return name.error();                                \
  }                                                     \
  target = std::move(name).value()
// NOLINTEND(bugprone-macro-parentheses)

namespace holdfast::status_macros {

// These return by value, because the argument may refer into a temporary, as `Open().status()`
// does.
inline Status ToStatus(Status status) {
  return status;
}

template <typename T>
Status ToStatus(const Result<T>& result) {
  return result.ok() ? Status() : Status(result.error());
}

}  // namespace holdfast::status_macros
