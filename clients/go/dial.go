package holdfast

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"
)

// dialer opens the connections of a client.
type dialer struct {
	config Config
	useTLS bool // It applies only to TCP.
}

// dial returns a connection that has completed its TLS handshake. Only ctx limits its time.
func (d dialer) dial(ctx context.Context, route route) (*connection, error) {
	network, address := "tcp", string(route.endpoint)
	if path, ok := route.endpoint.socketPath(); ok {
		network, address = "unix", path
	}
	var settings *tls.Config
	if d.useTLS && network == "tcp" {
		var invalid *Error
		if settings, invalid = loadTLS(d.config); invalid != nil {
			// The files may be in the middle of a rotation, so this counts as a failure to connect.
			return nil, errors.New(invalid.Message)
		}
		if settings.ServerName == "" {
			settings.ServerName, _, _ = net.SplitHostPort(address)
		}
	}

	// Go sets TCP_NODELAY by default.
	sockets := net.Dialer{KeepAlive: 5 * time.Second}
	if !route.reserved {
		sockets.Control = rejectReservedDescriptor
	}
	socket, err := sockets.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	if settings == nil {
		return newConnection(route, socket, socket), nil
	}
	stream := tls.Client(socket, settings)
	if err := stream.HandshakeContext(ctx); err != nil {
		socket.Close()
		return nil, err
	}
	return newConnection(route, socket, stream), nil
}
