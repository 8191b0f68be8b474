foreach ($name in $request.switches) { $null = Get-NamedSwitch $name }
if (-not (Test-Path -LiteralPath $request.root -PathType Container)) {
    Stop-Request 'CONFLICT' "The folder $($request.root) does not exist"
}
$vmHost = Get-VMHost
$system = Get-CimInstance -ClassName Win32_OperatingSystem
$volume = Get-Volume -FilePath $request.root
@{
    cpus = [int]$vmHost.LogicalProcessorCount
    memoryBytes = @{ total = [long]$vmHost.MemoryCapacity; free = [long]$system.FreePhysicalMemory * 1KB }
    diskBytes = @{ total = [long]$volume.Size; free = [long]$volume.SizeRemaining }
}
