// VMware's simulator as one ESXi host. Debian ships its library without the command, so this stands in for that.
// It reads a password from standard input, prints its port on 127.0.0.1, and ends when the input does.
package main

import (
	"bufio"
	"fmt"
	"log"
	"net/url"
	"os"

	"github.com/vmware/govmomi/simulator"
)

func main() {
	input := bufio.NewScanner(os.Stdin)
	input.Scan()
	model := simulator.ESX()
	if err := model.Create(); err != nil {
		log.Fatal(err)
	}
	model.Service.Listen = &url.URL{Host: "127.0.0.1:0", User: url.UserPassword("shoal", input.Text())}
	fmt.Println(model.Service.NewServer().URL.Port())
	// The simulator lists a new port group only in the datacenter. Each further line lists them on the host too.
	for input.Scan() {
		networks := simulator.Map.Any("Datacenter").(*simulator.Datacenter).Network
		simulator.Map.Any("HostSystem").(*simulator.HostSystem).Network = networks
		fmt.Println(len(networks))
	}
}
