// A connection to one member of etcd.
#pragma once

#include <memory>
#include <string>

namespace grpc {
class Channel;
class ChannelCredentials;
}  // namespace grpc

namespace holdfast::etcd {

// Each channel has a connection of its own. `wide_area` allows more time to connect.
std::shared_ptr<grpc::Channel> CreateEtcdChannel(
    const std::string& endpoint, const std::shared_ptr<grpc::ChannelCredentials>& how,
    bool wide_area);

}  // namespace holdfast::etcd
