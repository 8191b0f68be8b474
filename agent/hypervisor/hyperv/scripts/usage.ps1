foreach ($name in $request.switches) { $null = Get-NamedSwitch $name }
if (-not (Test-Path -LiteralPath $request.root -PathType Container)) {
    Stop-Request 'CONFLICT' "The folder $($request.root) does not exist"
}
$assigned = @{}
foreach ($vm in @(Get-AllVM)) { $assigned[[string]$vm.Id] = $vm.MemoryAssigned }
$held = @(foreach ($machine in $request.machines) {
    $path = Join-Path -Path $request.root -ChildPath ($machine.name + '\root.vhdx')
    $file = Get-Item -LiteralPath $path -ErrorAction SilentlyContinue
    @{ memoryBytes = [long]$assigned[$machine.remoteId]; diskBytes = [long]$file.Length }
})
$vmHost = Get-VMHost
$system = Get-CimInstance -ClassName Win32_OperatingSystem
$volume = Get-Volume -FilePath $request.root
@{
    cpus = [int]$vmHost.LogicalProcessorCount
    memoryBytes = @{ total = [long]$vmHost.MemoryCapacity; free = [long]$system.FreePhysicalMemory * 1KB }
    diskBytes = @{ total = [long]$volume.Size; free = [long]$volume.SizeRemaining }
    held = $held
}
