# Hyper-V makes a folder of the VM's name under -Path. The disks go there too.
$vm = New-VM -Name $request.name -Path $request.root -Generation $request.generation -NoVHD `
    -MemoryStartupBytes $request.memoryBytes
Set-VM -VM $vm -ProcessorCount $request.vcpus -StaticMemory -Notes $request.notes `
    -AutomaticStartAction StartIfRunning -AutomaticStopAction ShutDown
# Newer than Windows Server 2016, and on by default in desktop editions.
if ($vm.AutomaticCheckpointsEnabled) { Set-VM -VM $vm -AutomaticCheckpointsEnabled $false }
Set-VMComPort -VM $vm -Number 1 -Path ('\\.\pipe\' + $request.name)
[string]$vm.Id
