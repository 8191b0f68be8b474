// The program that octavia-tempest-plugin copies to the members of its load balancers. Debian's package lacks the
// plug-in's own. This one has what the traffic scenarios use: it answers HTTP and UDP on one port with its id.
package main

import (
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
)

func serveUDP(address, id string) error {
	socket, err := net.ListenPacket("udp", address)
	for datagram := make([]byte, 2048); err == nil; {
		var client net.Addr
		if _, client, err = socket.ReadFrom(datagram); err == nil {
			socket.WriteTo([]byte(id), client)
		}
	}
	return err
}

func main() {
	port := flag.String("port", "80", "the TCP and UDP port")
	id := flag.String("id", "1", "the answer")
	for _, name := range []string{"https_port", "https_client_auth_port", "cert", "key", "client_ca"} {
		flag.String(name, "", "ignored: only the tests of TLS re-encryption use it")
	}
	flag.Parse()

	go func() { log.Fatal(serveUDP(":"+*port, *id)) }()
	log.Fatal(http.ListenAndServe(":"+*port, http.HandlerFunc(func(out http.ResponseWriter, request *http.Request) {
		if request.URL.Path == "/request" {
			for name := range request.Header {
				fmt.Fprintf(out, "%s: %s\n", name, request.Header.Get(name))
			}
		}
		fmt.Fprint(out, *id)
	})))
}
