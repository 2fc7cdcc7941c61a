// Writes Lease objects as the JSON of responses and watch events. If the request has asked for a
// table, they are written as its rows, and `now` gives their ages.
#pragma once

#include <cstdint>
#include <string>

#include "common/http/http_response.h"
#include "service/kubernetes/api_request.h"

namespace holdfast::kubernetes {

// Whether the Lease has had a holder, and is now shown without a holderIdentity.
bool HasRunOut(const core::LeaseObject& object);
// Returns the Lease itself, even if the request has asked for a table.
std::string LeaseText(const ApiRequest& request, const core::LeaseObject& object);
http::HttpResponse LeaseResponse(const ApiRequest& request, const core::LeaseObject& object,
                                 WallTime now, int status = 200);
// Adds an object to the items of a list, which are JSON texts with commas between them.
void AppendListItem(const ApiRequest& request, const core::LeaseObject& object, WallTime now,
                    std::string& items);
// `next` is the value of `continue`, which is empty on the last page.
http::HttpResponse ListResponse(const ApiRequest& request, const std::string& items,
                                std::uint64_t version, const std::string& next);
http::HttpResponse NamespaceResponse(const std::string& name);

// Each of these returns one line of a watch.
std::string ChangeEvent(const ApiRequest& request, core::LeaseChange::Kind kind,
                        const core::LeaseObject& object, WallTime now);
std::string EndOfObjectsEvent(std::uint64_t version);
std::string ErrorEvent(const http::HttpResponse& failure);

}  // namespace holdfast::kubernetes
