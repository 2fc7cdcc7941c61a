// The messages that describe who holds a lock or waits for it.
#include "client/library/decode_parts.h"
#include "client/library/wire.h"
#include "holdfast/v1/locks.pb.h"

namespace holdfast::client {

ProcessInfo ProcessOf(const v1::Process& from) {
  return {from.host(), from.uid(), from.pid(), from.program()};
}

LockShare ShareOf(const v1::Share& from) {
  return {from.limit(), from.permits(), from.generation()};
}

LockSharing SharingOf(const v1::Sharing& from) {
  return {from.holders(), from.delayed_holds(), from.permits_in_use(), from.limit()};
}

Holder HolderOf(const v1::Holder& from) {
  return {.owner = from.owner(),
          .principal = from.principal(),
          .fencing_token = from.fencing_token(),
          .lease_fp = from.lease_fp(),
          .held_for = DurationOf(from.held_for()),
          .lease_left = DurationOf(from.lease_left()),
          .since = TimeOf(from.since()),
          .provisional = from.provisional(),
          .revoking = from.revoking(),
          .on_session_fp = from.on_session_fp(),
          .metadata = {from.metadata().begin(), from.metadata().end()},
          .shared = ShareIn(from),
          .slot = SlotIn(from),
          .process = ProcessIn(from),
          .break_reason = from.break_reason()};
}

Waiter WaiterOf(const v1::Waiter& from) {
  return {.owner = from.owner(),
          .principal = from.principal(),
          .waiting_for = DurationOf(from.waiting_for()),
          .wait_left = DurationOf(from.wait_left()),
          .detached = from.detached(),
          .shared = ShareIn(from),
          .blocks_queue = from.blocks_queue()};
}

RawRequest EncodeListHolders(const ListHoldersRequest& request) {
  v1::ListHoldersRequest to;
  to.set_namespace_(request.namespace_name);
  to.set_resource(EscapedLockName(request.resource));
  to.set_page_size(request.page_size);
  to.set_page_token(request.page_token);
  return Expecting<v1::ListHoldersResponse>(Raw("/holdfast.v1.Locks/ListHolders", to),
                                            request.resource);
}

Result<ListHoldersResult> DecodeListHolders(std::string_view body) {
  v1::ListHoldersResponse from;
  if (!Parse(body, from)) {
    return Unreadable("ListHolders");
  }
  return ListHoldersResult{from.resource(), HoldersIn(from), from.next_page_token()};
}

}  // namespace holdfast::client
