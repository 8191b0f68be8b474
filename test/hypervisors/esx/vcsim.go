// VMware's simulator as one ESXi host. Debian ships its library without the command, so this stands in for that.
// It reads a password from standard input, prints its port on 127.0.0.1, answers each further line with the
// result of refresh, and ends when the input does.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"log"
	"net/url"
	"os"
	"path/filepath"

	"github.com/vmware/govmomi/simulator"
	"github.com/vmware/govmomi/vim25/types"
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
	for input.Scan() {
		json.NewEncoder(os.Stdout).Encode(refresh())
	}
}

// Brings up to date what the simulator does not keep, and returns the VMs that have more CPUs than the host.
// Disks are thin, as on NFS, and a running guest has touched half of its memory.
func refresh() []string {
	const cpus, GiB = 4, 1 << 30
	host := simulator.Map.Any("HostSystem").(*simulator.HostSystem)
	store := simulator.Map.Any("Datastore").(*simulator.Datastore)
	// The simulator lists a new port group only in the datacenter.
	host.Network = simulator.Map.Any("Datacenter").(*simulator.Datacenter).Network
	tooLarge, usedMiB, free := []string{}, int32(4096), int64(80.5*GiB)
	for _, entity := range simulator.Map.All("VirtualMachine") {
		vm := entity.(*simulator.VirtualMachine)
		extent, err := os.Stat(filepath.Join(store.Info.GetDatastoreInfo().Url, vm.Name, "root-flat.vmdk"))
		if err != nil {
			continue
		}
		storage := &types.VirtualMachineStorageSummary{Committed: extent.Size()}
		for _, device := range vm.Config.Hardware.Device {
			if disk, ok := device.(*types.VirtualDisk); ok {
				storage.Uncommitted = disk.CapacityInKB*1024 - extent.Size()
			}
		}
		vm.Summary.Storage, vm.Summary.QuickStats.HostMemoryUsage = storage, 0
		if vm.Runtime.PowerState == "poweredOn" {
			vm.Summary.QuickStats.HostMemoryUsage = vm.Config.Hardware.MemoryMB / 2
		}
		usedMiB += vm.Summary.QuickStats.HostMemoryUsage
		free -= extent.Size()
		if vm.Config.Hardware.NumCPU > cpus {
			tooLarge = append(tooLarge, vm.Self.Value)
		}
	}
	host.Summary.Hardware.NumCpuThreads, host.Summary.Hardware.MemorySize = cpus, 16*GiB
	host.Summary.QuickStats.OverallMemoryUsage = usedMiB
	store.Summary.Capacity, store.Summary.FreeSpace = 100*GiB, free
	return tooLarge
}
